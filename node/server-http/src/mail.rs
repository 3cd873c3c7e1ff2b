//! Sends mail through an SMTP server.

use std::time::Duration;

use anyhow::Context as _;
use futures_util::future::BoxFuture;
use lettre::message::Mailbox;
use lettre::message::header::ContentType;
use lettre::transport::smtp::authentication::Credentials;
use lettre::{AsyncSmtpTransport, AsyncTransport as _, Message, Tokio1Executor};
use mucura_people::{Mail, Mailer};
use tokio::time::timeout;

/// The request that causes a mail waits for it.
const TIMEOUT: Duration = Duration::from_secs(5);

/// How the connection to the mail server is protected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SmtpSecurity {
    StartTls,
    Tls,
    None,
}

/// Where and as whom mail is sent.
pub struct SmtpSettings {
    pub host: String,
    pub port: u16,
    pub security: SmtpSecurity,
    pub from: String,
    /// The user name and the password, if the server needs them.
    pub login: Option<(String, String)>,
}

pub struct SmtpMailer {
    from: Mailbox,
    transport: AsyncSmtpTransport<Tokio1Executor>,
}

impl SmtpMailer {
    /// Whether the text is a mail address, with or without a name.
    pub fn is_sender(text: &str) -> bool {
        text.parse::<Mailbox>().is_ok()
    }

    /// Reads the machine's CA certificates, so it must run on a thread for blocking work.
    pub fn new(settings: SmtpSettings) -> anyhow::Result<Self> {
        let SmtpSettings { host, port, security, from, login } = settings;
        let mut builder = match security {
            SmtpSecurity::StartTls => AsyncSmtpTransport::<Tokio1Executor>::starttls_relay(&host)?,
            SmtpSecurity::Tls => AsyncSmtpTransport::<Tokio1Executor>::relay(&host)?,
            SmtpSecurity::None => AsyncSmtpTransport::<Tokio1Executor>::builder_dangerous(&host),
        };
        if let Some((user, password)) = login {
            builder = builder.credentials(Credentials::new(user, password));
        }
        Ok(Self { from: from.parse().context("read mail.from")?, transport: builder.port(port).build() })
    }

    async fn deliver(&self, mail: Mail) -> anyhow::Result<()> {
        let builder = Message::builder().from(self.from.clone()).to(Mailbox::new(None, mail.to.parse()?));
        let message =
            builder.subject(mail.subject).message_id(None).header(ContentType::TEXT_PLAIN).body(mail.text)?;
        timeout(TIMEOUT, self.transport.send(message))
            .await
            .context("the mail server did not respond in time")??;
        Ok(())
    }
}

impl Mailer for SmtpMailer {
    fn send(&self, mail: Mail) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(async move { self.deliver(mail).await.map_err(|error| error.to_string()) })
    }
}
