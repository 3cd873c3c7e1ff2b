//! Makes the real drivers.

use std::sync::Arc;

use mucura_runtime::Runtime;
use mucura_types::{Endpoint, S3Endpoint};

use crate::backend::{Backend, BackendError, Connector};
use crate::directory::Directory;
use crate::http_client::HttpClient;
use crate::https::Outbound;
use crate::s3_client::S3Client;
use crate::swift::Swift;

#[derive(Clone)]
pub struct Drivers {
    pub runtime: Runtime,
    pub outbound: Outbound,
}

impl Drivers {
    pub fn s3_client(&self, endpoint: &S3Endpoint, secret_key: &str) -> Result<S3Client, BackendError> {
        let http = HttpClient::new(self.outbound.clone(), endpoint.ca_certificates.as_deref())?;
        Ok(S3Client::new(http, endpoint, secret_key, self.runtime.clock.clone()))
    }
}

impl Connector for Drivers {
    fn connect(&self, endpoint: &Endpoint, secret: &str) -> Result<Arc<dyn Backend>, BackendError> {
        Ok(match endpoint {
            Endpoint::Directory { path } => Arc::new(Directory::new(path, &self.runtime)?),
            Endpoint::S3(endpoint) => Arc::new(self.s3_client(endpoint, secret)?),
            Endpoint::Swift(endpoint) => {
                let http = HttpClient::new(self.outbound.clone(), endpoint.ca_certificates.as_deref())?;
                Arc::new(Swift::new(http, endpoint.clone(), secret))
            }
        })
    }
}
