//! The errors of STS, with the codes and statuses that AWS gives them.

use http::StatusCode;

use super::NAMESPACE;
use crate::error::{ErrorCode, S3Error};
use crate::xml::XmlWriter;

macro_rules! codes {
    ($($name:ident $text:literal $status:ident)+) => {
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum StsCode { $($name,)+ }

        impl StsCode {
            pub fn as_str(self) -> &'static str {
                match self { $(Self::$name => $text,)+ }
            }

            pub fn status(self) -> StatusCode {
                match self { $(Self::$name => StatusCode::$status,)+ }
            }
        }
    };
}

codes! {
    AccessDenied "AccessDenied" FORBIDDEN
    ExpiredToken "ExpiredToken" FORBIDDEN
    ExpiredIdentityToken "ExpiredTokenException" BAD_REQUEST
    IdpCommunicationError "IDPCommunicationError" BAD_REQUEST
    IncompleteSignature "IncompleteSignature" BAD_REQUEST
    InternalFailure "InternalFailure" INTERNAL_SERVER_ERROR
    InvalidAction "InvalidAction" BAD_REQUEST
    InvalidClientTokenId "InvalidClientTokenId" FORBIDDEN
    InvalidIdentityToken "InvalidIdentityToken" BAD_REQUEST
    MalformedPolicyDocument "MalformedPolicyDocument" BAD_REQUEST
    MalformedQueryString "MalformedQueryString" BAD_REQUEST
    MissingAction "MissingAction" BAD_REQUEST
    MissingAuthenticationToken "MissingAuthenticationToken" FORBIDDEN
    PackedPolicyTooLarge "PackedPolicyTooLarge" BAD_REQUEST
    ServiceUnavailable "ServiceUnavailable" SERVICE_UNAVAILABLE
    SignatureDoesNotMatch "SignatureDoesNotMatch" FORBIDDEN
    ValidationError "ValidationError" BAD_REQUEST
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{}: {message}", code.as_str())]
pub struct StsError {
    pub code: StsCode,
    pub message: String,
}

impl StsError {
    pub fn new(code: StsCode, message: impl Into<String>) -> Self {
        Self { code, message: message.into() }
    }

    /// The error that STS gives where S3 would give `error` for the same signature.
    pub fn of_signature(error: S3Error) -> Self {
        let code = match error.code {
            ErrorCode::InvalidAccessKeyId | ErrorCode::InvalidToken => StsCode::InvalidClientTokenId,
            ErrorCode::ExpiredToken => StsCode::ExpiredToken,
            ErrorCode::AccessDenied => StsCode::AccessDenied,
            ErrorCode::SignatureDoesNotMatch | ErrorCode::RequestTimeTooSkewed => {
                StsCode::SignatureDoesNotMatch
            }
            _ => StsCode::IncompleteSignature,
        };
        Self::new(code, error.message)
    }

    pub fn to_json(&self) -> String {
        format!("{}\n", serde_json::json!({ "Code": self.code.as_str(), "Message": self.message }))
    }

    pub fn to_xml(&self, request_id: &str) -> String {
        let mut xml = XmlWriter::document();
        xml.open_root_in("ErrorResponse", NAMESPACE);
        xml.open("Error");
        xml.text("Type", if self.code.status().is_server_error() { "Receiver" } else { "Sender" });
        xml.text("Code", self.code.as_str());
        xml.text("Message", &self.message);
        xml.close("Error");
        xml.text("RequestId", request_id);
        xml.close("ErrorResponse");
        xml.finish()
    }
}
