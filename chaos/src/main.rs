//! The binary `mucura-chaos`. All of it is in the library beside it.

fn main() -> std::process::ExitCode {
    mucura_chaos::main(mucura_version::version!())
}
