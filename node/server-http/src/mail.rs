//! Sends mail through an SMTP server.

use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use anyhow::Context as _;
use futures_util::future::BoxFuture;
use lettre::message::Mailbox;
use lettre::message::header::ContentType;
use lettre::transport::smtp::authentication::{Credentials, DEFAULT_MECHANISMS};
use lettre::transport::smtp::client::{AsyncSmtpConnection, Certificate, TlsParameters};
use lettre::transport::smtp::extension::{ClientId, MailParameter};
use lettre::transport::smtp::{self, commands};
use lettre::{Address, Message};
use mucura_people::{Mail, MailError, Mailer};
use rustls::pki_types::CertificateDer;
use tokio::time::timeout;

/// For each address of the server.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(30);
/// These two are the limits of RFC 5321, section 4.5.3.2.
const COMMAND_TIMEOUT: Duration = Duration::from_secs(300);
const CONFIRMATION_TIMEOUT: Duration = Duration::from_secs(600);
const QUIT_TIMEOUT: Duration = Duration::from_secs(1);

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
    /// The name of this machine. If it has no domain, it gets that of the sender.
    pub host_name: String,
    /// CAs that are trusted in addition to those of the operating system.
    pub extra_authorities: Vec<CertificateDer<'static>>,
}

pub struct SmtpMailer {
    server: (String, u16),
    security: SmtpSecurity,
    tls: TlsParameters,
    login: Option<Credentials>,
    from: Mailbox,
    host_name: String,
    /// The last recipient, if the server has refused to relay to it. The test of the server asks for it again.
    not_relayed: Mutex<Option<Address>>,
}

impl SmtpMailer {
    /// Whether the text is a mail address, with or without a name.
    pub fn is_sender(text: &str) -> bool {
        text.parse::<Mailbox>().is_ok()
    }

    /// Reads the machine's CA certificates, so it must run on a thread for blocking work.
    pub fn new(settings: SmtpSettings) -> anyhow::Result<Self> {
        let SmtpSettings { host, port, security, from, login, mut host_name, extra_authorities } = settings;
        let from: Mailbox = from.parse().context("read mail.from")?;
        let mut tls = TlsParameters::builder(host.clone());
        for certificate in extra_authorities {
            tls = tls.add_root_certificate(Certificate::from_der(certificate.to_vec())?);
        }
        // Many servers refuse a greeting without a domain.
        if !host_name.contains('.') {
            host_name = format!("{host_name}.{}", from.email.domain());
        }
        let login = login.map(|(user, password)| Credentials::new(user, password));
        Ok(Self {
            server: (host, port),
            security,
            tls: tls.build()?,
            login,
            from,
            host_name,
            not_relayed: Mutex::default(),
        })
    }

    async fn connect(&self) -> anyhow::Result<AsyncSmtpConnection> {
        let name = ClientId::Domain(self.host_name.clone());
        let tls = (self.security == SmtpSecurity::Tls).then(|| self.tls.clone());
        let connecting =
            AsyncSmtpConnection::connect_tokio1(self.server.clone(), Some(CONNECT_TIMEOUT), &name, tls, None);
        let mut connection = in_time(connecting).await?;
        if self.security == SmtpSecurity::StartTls {
            in_time(connection.starttls(self.tls.clone(), &name)).await?;
        }
        if let Some(login) = &self.login {
            in_time(connection.auth(DEFAULT_MECHANISMS, login)).await?;
        }
        Ok(connection)
    }

    async fn begin_mail(&self, needs_utf8: bool) -> anyhow::Result<AsyncSmtpConnection> {
        let options = Vec::from_iter(needs_utf8.then_some(MailParameter::SmtpUtfEight));
        let mut connection = self.connect().await?;
        in_time(connection.command(commands::Mail::new(Some(self.from.email.clone()), options))).await?;
        Ok(connection)
    }

    async fn name_recipient(&self, connection: &mut AsyncSmtpConnection, to: Address) -> anyhow::Result<()> {
        let reply = in_time(connection.command(commands::Rcpt::new(to.clone(), Vec::new()))).await;
        *self.not_relayed.lock().unwrap_or_else(PoisonError::into_inner) =
            reply.as_ref().is_err_and(refuses_to_relay).then_some(to);
        reply.map(drop)
    }

    async fn test(&self) -> anyhow::Result<()> {
        let to = self.not_relayed.lock().unwrap_or_else(PoisonError::into_inner).clone();
        let needs_utf8 = to.iter().chain([&self.from.email]).any(|address| !address.to_string().is_ascii());
        let mut connection = self.begin_mail(needs_utf8).await?;
        let named = match to {
            Some(to) => self.name_recipient(&mut connection, to).await,
            None => Ok(()),
        };
        timeout(QUIT_TIMEOUT, connection.abort()).await.ok();
        named.or_else(|error| if refuses_to_relay(&error) { Err(error) } else { Ok(()) })
    }

    /// Does everything up to the data. If this fails, the mail has certainly not been sent.
    async fn prepare(&self, mail: Mail) -> anyhow::Result<(AsyncSmtpConnection, Message)> {
        let (from, to): (_, Address) = (self.from.email.clone(), mail.to.parse()?);
        let message = Message::builder()
            .from(self.from.clone())
            .to(Mailbox::new(None, to.clone()))
            .subject(mail.subject)
            .message_id(Some(format!("<{}@{}>", mail.id, self.host_name)))
            .header(ContentType::TEXT_PLAIN)
            .body(mail.text)?;
        let mut connection = self.begin_mail(!format!("{from}{to}").is_ascii()).await?;
        self.name_recipient(&mut connection, to).await?;
        in_time(connection.command(commands::Data)).await?;
        Ok((connection, message))
    }

    async fn deliver(&self, mail: Mail) -> Result<(), MailError> {
        let (mut connection, message) = self.prepare(mail).await.map_err(|error| not_sent(&error))?;
        let confirmed = timeout(CONFIRMATION_TIMEOUT, connection.message(&message.formatted())).await;
        timeout(QUIT_TIMEOUT, connection.abort()).await.ok();
        match confirmed {
            Ok(Ok(_)) => Ok(()),
            Ok(Err(error)) if error.status().is_some() => Err(not_sent(&error.into())),
            Ok(Err(_)) | Err(_) => Err(MailError::Unconfirmed),
        }
    }
}

fn not_sent(error: &anyhow::Error) -> MailError {
    match error.downcast_ref().is_some_and(smtp::Error::is_transient) {
        true => MailError::Deferred(error.to_string()),
        false => MailError::NotSent(error.to_string()),
    }
}

/// No reply code means just this, but Postfix, Exim, Sendmail and Exchange all use the word.
fn refuses_to_relay(error: &anyhow::Error) -> bool {
    error.downcast_ref::<smtp::Error>().is_some_and(|reply| {
        let text = reply.to_string().to_lowercase();
        text.contains("relay") && !text.contains("user unknown")
    })
}

async fn in_time<T>(command: impl Future<Output = Result<T, smtp::Error>>) -> anyhow::Result<T> {
    Ok(timeout(COMMAND_TIMEOUT, command).await.context("the mail server did not respond in time")??)
}

impl Mailer for SmtpMailer {
    fn send(&self, mail: Mail) -> BoxFuture<'_, Result<(), MailError>> {
        Box::pin(self.deliver(mail))
    }

    fn check(&self) -> BoxFuture<'_, Result<(), MailError>> {
        Box::pin(async { self.test().await.map_err(|error| MailError::NotSent(error.to_string())) })
    }
}
