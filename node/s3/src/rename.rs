//! Renames a file within a bucket, for RenameObject and the file layer.
//!
//! What cannot be renamed is copied and then deleted.

pub(crate) mod copying;
pub(crate) mod file;
pub(crate) mod operation;

use mucura_s3_wire::{ErrorCode, S3Error};
use mucura_store::NameClash;

use crate::errors::Failure;

pub fn destination_exists() -> Failure {
    let message = "The destination exists. Only a file can replace a file; delete the destination first.";
    S3Error::with_message(ErrorCode::PreconditionFailed, message).because("NameUnavailable", "").into()
}

/// The error for a new object that would hide a file or a folder.
pub fn clash_error(clash: &NameClash) -> Failure {
    let message = match clash {
        NameClash::File(path) => format!("{path} is a file, so it cannot be a folder too."),
        NameClash::Folder => "A folder has this name, so a file cannot have it too.".to_owned(),
    };
    S3Error::with_message(ErrorCode::PathConflict, message).because("NameUnavailable", "").into()
}

/// As [`clash_error`], for the destination of a move or a copy.
pub fn check_destination(clash: Option<NameClash>) -> Result<(), Failure> {
    match clash {
        None => Ok(()),
        Some(NameClash::Folder) => Err(destination_exists()),
        Some(clash) => Err(clash_error(&clash)),
    }
}
