//! The binary `mucuractl`. All of it is in the library beside it.

fn main() -> std::process::ExitCode {
    mucura_cluster_tools::main(mucura_version::version!())
}
