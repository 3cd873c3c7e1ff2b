//! Tells a machine that is short of files, memory or space from a damaged store.

/// Errors that pass: EAGAIN, which the system gives when no thread can be started, ENOMEM, ENFILE, EMFILE, ENOSPC and
/// EDQUOT.
const PASSING: [u8; 6] = [11, 12, 23, 24, 28, 122];

/// Whether an error says that the machine was short of threads, open files, memory or space. What is on the disk is then as
/// good as after a kill of the process.
///
/// sled reports such errors only as text. It has the number that the system gave in one form, and in another
/// where a thread of sled's own wrote.
pub(crate) fn is_shortage(error: &str) -> bool {
    let reports = |code| [format!("(os error {code})"), format!("Os {{ code: {code},")];
    PASSING.iter().any(|code| reports(code).iter().any(|report| error.contains(report)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_shortage_is_known_by_the_number_of_its_error() {
        let text =
            |code| format!("state store is unusable: IO error: {}", std::io::Error::from_raw_os_error(code));
        assert!(is_shortage(&text(24)) && is_shortage(&text(28)));
        let of_threads = |code| sled::Error::Io(std::io::Error::from_raw_os_error(code)).clone().to_string();
        assert!(is_shortage(&of_threads(28)) && !is_shortage(&of_threads(5)), "{}", of_threads(28));
        assert!(
            !is_shortage(&text(5)) && !is_shortage(&text(2)) && !is_shortage("os error 24 segments lost")
        );
    }
}
