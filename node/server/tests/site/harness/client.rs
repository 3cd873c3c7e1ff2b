//! A client of S3 and WebDAV with one access key.

use axum::Router;
use mucura_runtime::{Clock as _, SystemClock};
use mucura_s3_wire::sigv4::{Credentials, Expected, sign_form};

use serde_json::{Value, json};

use super::request::Request;

const SIGNED_FOR: Expected<'static> = Expected { region: "us-east-1", service: "s3" };

/// Paths have the form `/BUCKET/KEY?QUERY`, and must be percent-encoded already.
pub(crate) struct Client {
    pub(super) router: Router,
    pub(super) url: String,
    pub(crate) key: Credentials,
}

impl Client {
    /// A request with Signature Version 4.
    pub(crate) fn s3(&self, method: &str, path: &str) -> Request {
        self.anonymous(method, path).signed(&self.key, SIGNED_FOR)
    }

    /// A request with Basic authentication, as WebDAV clients send it.
    pub(crate) fn dav(&self, method: &str, path: &str) -> Request {
        self.anonymous(method, path).basic(&self.key)
    }

    pub(crate) fn move_to(&self, from: &str, to: &str) -> Request {
        self.dav("MOVE", from).header("destination", &format!("{}{to}", self.url))
    }

    /// The values of a WebDAV property of one file or folder.
    pub(crate) async fn property(&self, path: &str, name: &str) -> String {
        let body = format!(
            "<propfind xmlns='DAV:' xmlns:oc='http://owncloud.org/ns'><prop><{name}/></prop></propfind>"
        );
        let text = self.dav("PROPFIND", path).header("depth", "0").body(body).await.expect(207).text();
        let start =
            text.split_once(name.rsplit(':').next().unwrap()).and_then(|(_, rest)| rest.split_once('>'));
        start.and_then(|(_, rest)| rest.split_once('<')).unwrap().0.to_owned()
    }

    pub(crate) fn anonymous(&self, method: &str, path: &str) -> Request {
        Request::new(&self.router, method, &format!("{}{path}", self.url))
    }

    /// An upload of one byte with an HTML form, which `signer` has signed.
    pub(crate) fn form(&self, signer: Option<&Self>, bucket: &str, key: &str) -> Request {
        let now_ms = SystemClock.now_ms();
        let fields = match signer {
            Some(signer) => {
                sign_form(&signer.key, SIGNED_FOR, (bucket, ""), Vec::new(), (now_ms, now_ms + 60_000))
            }
            None => vec![("key", "${filename}".to_owned())],
        };
        let part = |(name, value): (&str, String)| {
            format!("--b\r\nContent-Disposition: form-data; name=\"{name}\"\r\n\r\n{value}\r\n")
        };
        let fields = fields
            .into_iter()
            .map(|(name, value)| part((name, if name == "key" { key.to_owned() } else { value })));
        let body = fields.chain([part(("file", "x".to_owned())), "--b--\r\n".to_owned()]).collect::<String>();
        self.anonymous("POST", &format!("/{bucket}"))
            .header("content-type", "multipart/form-data; boundary=b")
            .body(body)
    }

    /// A request to STS with these parameters.
    pub(crate) fn sts(&self, parameters: &str) -> Request {
        let request = self.anonymous("POST", "/").header("content-type", "application/x-www-form-urlencoded");
        request.body(parameters).signed(&self.key, Expected { service: "sts", ..SIGNED_FOR })
    }

    /// Sets a policy of one statement that denies something. `{}` in the statement stands for the ARN of the bucket.
    pub(crate) async fn deny(&self, bucket: &str, mut statement: Value) {
        statement["Effect"] = "Deny".into();
        if statement.get("NotPrincipal").is_none() && statement.get("Principal").is_none() {
            statement["Principal"] = "*".into();
        }
        let policy = json!({ "Version": "2012-10-17", "Statement": statement })
            .to_string()
            .replace("{}", &format!("arn:aws:s3:::{bucket}"));
        self.s3("PUT", &format!("/{bucket}?policy")).body(policy).await.expect(204);
    }

    pub(crate) async fn delete(&self, path: &str) {
        self.s3("DELETE", path).await.expect(204);
    }

    pub(crate) async fn create_bucket(&self, bucket: &str) {
        self.s3("PUT", &format!("/{bucket}")).await.expect(200);
    }

    pub(crate) async fn enable_versioning(&self, bucket: &str) {
        let enabled = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
        self.s3("PUT", &format!("/{bucket}?versioning")).body(enabled).await.expect(200);
    }

    pub(crate) async fn put(&self, path: &str, body: impl AsRef<[u8]>) {
        self.s3("PUT", path).body(body).await.expect(200);
    }

    /// Stores the body as a multipart upload, so that its ETag is not its MD5.
    pub(crate) async fn put_as_part(&self, path: &str, body: impl AsRef<[u8]>) {
        let upload =
            self.s3("POST", &format!("{path}?uploads")).await.expect(200).elements("UploadId").remove(0);
        let part = self.s3("PUT", &format!("{path}?partNumber=1&uploadId={upload}")).body(body).await;
        let part = format!("<Part><PartNumber>1</PartNumber><ETag>{}</ETag></Part>", part.header("etag"));
        let list = format!("<CompleteMultipartUpload>{part}</CompleteMultipartUpload>");
        self.s3("POST", &format!("{path}?uploadId={upload}")).body(list).await.expect(200);
    }

    pub(crate) async fn get(&self, path: &str) -> Vec<u8> {
        self.s3("GET", path).await.expect(200).bytes().to_vec()
    }

    /// The first thousand keys of a bucket.
    pub(crate) async fn keys(&self, bucket: &str) -> Vec<String> {
        self.s3("GET", &format!("/{bucket}?list-type=2")).await.expect(200).elements("Key")
    }
}
