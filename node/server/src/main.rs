//! The binary `mucura`. All of it is in the library beside it.

fn main() -> std::process::ExitCode {
    mucura_server::main(mucura_version::version!())
}
