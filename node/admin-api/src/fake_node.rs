//! A node for tests of clients: it gives prepared answers, and keeps what it was asked.
#![allow(clippy::unwrap_used)] // Only tests are built with this module.

use std::collections::VecDeque;
use std::convert::Infallible;
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use http::{Request, Response};
use http_body_util::{BodyExt as _, Full};
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use mucura_s3_wire::sigv4::Credentials;
use rustls::ServerConfig;
use rustls::pki_types::PrivateKeyDer;
use sha2::{Digest as _, Sha256};
use tokio::net::TcpListener;
use tokio_rustls::TlsAcceptor;

use crate::call::PATH_PREFIX;
use crate::calls::nonces::{GetNonce, Nonce};
use crate::description::DescribedObject as _;
use crate::proof::NodeProof;

pub struct FakeNode {
    /// The admin URL of the node.
    pub url: String,
    script: Arc<Script>,
}

struct Script {
    secret_key: String,
    /// SHA-256 of the node's certificate, in hexadecimal digits.
    certificate: String,
    answers: Mutex<VecDeque<(u16, &'static str)>>,
    calls: Mutex<Vec<String>>,
}

impl FakeNode {
    /// Listens on a port of its own, and answers one call after the other with these statuses and bodies.
    pub async fn start(
        credentials: &Credentials,
        answers: impl IntoIterator<Item = (u16, &'static str)>,
    ) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("https://{}", listener.local_addr().unwrap());
        let made = rcgen::generate_simple_self_signed(vec!["localhost".to_owned()]).unwrap();
        let key = PrivateKeyDer::Pkcs8(made.signing_key.serialize_der().into());
        let tls = ServerConfig::builder_with_provider(Arc::new(mucura_runtime::tls_provider()))
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_no_client_auth()
            .with_single_cert(vec![made.cert.der().clone()], key)
            .unwrap();
        let script = Arc::new(Script {
            secret_key: credentials.secret_key.clone(),
            certificate: hex::encode(Sha256::digest(made.cert.der())),
            answers: Mutex::new(answers.into_iter().collect()),
            calls: Mutex::default(),
        });
        tokio::spawn(serve(listener, Arc::new(tls).into(), script.clone()));
        Self { url, script }
    }

    /// The name and the body of each call so far, without the requests for nonces.
    pub fn calls(&self) -> Vec<String> {
        self.script.calls.lock().unwrap().clone()
    }
}

async fn serve(listener: TcpListener, tls: TlsAcceptor, script: Arc<Script>) {
    while let Ok((stream, _)) = listener.accept().await {
        let script = script.clone();
        let tls = tls.clone();
        tokio::spawn(async move {
            let Ok(stream) = tls.accept(stream).await else { return };
            let service = service_fn(move |request| answer(script.clone(), request));
            // A client may leave without closing TLS.
            http1::Builder::new().serve_connection(TokioIo::new(stream), service).await.ok();
        });
    }
}

async fn answer(
    script: Arc<Script>,
    request: Request<Incoming>,
) -> Result<Response<Full<Bytes>>, Infallible> {
    let name = request.uri().path().strip_prefix(PATH_PREFIX).unwrap().to_owned();
    let body = request.into_body().collect().await.unwrap().to_bytes();
    let (status, answer) = match name.as_str() {
        GetNonce::NAME => (200, nonce(&script, &serde_json::from_slice(&body).unwrap())),
        _ => {
            script.calls.lock().unwrap().push(format!("{name} {}", String::from_utf8_lossy(&body)));
            let (status, answer) = script.answers.lock().unwrap().pop_front().unwrap();
            (status, answer.to_owned())
        }
    };
    Ok(Response::builder().status(status).body(Full::from(answer)).unwrap())
}

fn nonce(script: &Script, ask: &GetNonce) -> String {
    let (nonce, certificate) = ("5d1f0c6be8a24e0f9c37d2a1b4860e73".to_owned(), &script.certificate);
    let proof = NodeProof { certificate, challenge: ask.challenge.as_ref().unwrap(), nonce: &nonce };
    let proof = Some(proof.sign(&script.secret_key));
    serde_json::to_string(&Nonce { nonce, proof }).unwrap()
}
