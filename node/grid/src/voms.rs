//! Reads and verifies VOMS attribute certificates (RFC 5755, GFD.182).

use webpki::KeyUsage;
use x509_parser::prelude::{ASN1Time, FromDer as _, X509Certificate};

use crate::certificate::{SKEW_S, Signed, parse, to_ms, to_s};
use crate::der::{
    BOOLEAN, FIRST_CHOICE, GENERALIZED_TIME, INTEGER, OCTET_STRING, OID, Reader, SEQUENCE, SET,
};
use crate::error::VomsError;
use crate::holder::VoAttributes;
use crate::name::one_line;
use crate::trust::Trust;

/// The extension of a proxy that holds attribute certificates.
pub(crate) const EXTENSION: &str = "1.3.6.1.4.1.8005.100.100.5";
const CERTIFICATES_MAX: usize = 8;
const FQANS_MAX: usize = 200;
const TARGET_DEPTH_MAX: usize = 5;

/// The attribute 1.3.6.1.4.1.8005.100.100.4, which lists groups and roles.
const FQANS: &[u8] = &[0x2b, 6, 1, 4, 1, 0xbe, 0x45, 100, 100, 4];
/// The extension 1.3.6.1.4.1.8005.100.100.10, which holds the certificate of the VOMS server.
const SIGNER: &[u8] = &[0x2b, 6, 1, 4, 1, 0xbe, 0x45, 100, 100, 10];
/// The extension 2.5.29.55, which names the hosts that may accept the attributes.
const TARGETS: &[u8] = &[0x55, 29, 55];

/// The tags of a directory name and of a URI among general names.
const DIRECTORY_NAME: u8 = 0xa4;
const URI: u8 = 0x86;

/// Removes the parts of an FQAN that say nothing: `/juno/Role=NULL/Capability=NULL` becomes `/juno`.
pub fn normalise_fqan(fqan: &str) -> &str {
    let fqan = fqan.strip_suffix("/Capability=NULL").unwrap_or(fqan);
    fqan.strip_suffix("/Role=NULL").unwrap_or(fqan)
}

/// What the VOMS extension of a proxy claims. It proves nothing; the fuzzer uses it to reach the parser.
pub fn unverified_attributes(extension: &[u8]) -> Vec<VoAttributes> {
    AttributeCertificate::parse_all(extension).into_iter().flatten().map(|parsed| parsed.attributes).collect()
}

/// An attribute certificate that is well-formed, but not verified yet.
pub(crate) struct AttributeCertificate<'a> {
    signed: Signed<'a>,
    holder_name: &'a [u8],
    holder_serial: &'a [u8],
    issuer: &'a [u8],
    validity: [ASN1Time; 2],
    attributes: VoAttributes,
    extensions: Extensions<'a>,
}

#[derive(Default)]
struct Extensions<'a> {
    signer: &'a [u8],
    /// `None` if every host may accept the attributes.
    targets: Option<Vec<&'a [u8]>>,
    has_unknown_critical: bool,
}

impl<'a> AttributeCertificate<'a> {
    /// Reads the value of a proxy's extension.
    pub(crate) fn parse_all(extension: &'a [u8]) -> Vec<Result<Self, VomsError>> {
        let list = || Reader(extension).enter(SEQUENCE)?.enter(SEQUENCE)?.all();
        match list().filter(|list| list.len() <= CERTIFICATES_MAX) {
            Some(list) => {
                list.iter().map(|one| Self::parse(one.encoded).ok_or(VomsError::Malformed)).collect()
            }
            None => vec![Err(VomsError::Malformed)],
        }
    }

    fn parse(der: &'a [u8]) -> Option<Self> {
        let signed = Signed::parse(der)?;
        let mut fields = signed.body.children();
        let is_version_2 = fields.take(INTEGER)?.content == [1];
        let mut holder = fields.enter(SEQUENCE)?.enter(FIRST_CHOICE)?;
        let holder_name = holder.enter(SEQUENCE)?.take(DIRECTORY_NAME)?.content;
        let holder_serial = holder.take(INTEGER)?.content;
        let issuer = fields.enter(FIRST_CHOICE)?.enter(SEQUENCE)?.take(DIRECTORY_NAME)?.content;
        let has_same_algorithm = fields.take(SEQUENCE)?.content == signed.algorithm;
        let _serial = fields.take(INTEGER)?;
        let mut times = fields.enter(SEQUENCE)?;
        let mut time = || Some(ASN1Time::from_der(times.take(GENERALIZED_TIME)?.encoded).ok()?.1);
        let validity = [time()?, time()?];
        let attributes = read_attributes(fields.enter(SEQUENCE)?)?;
        let extensions = read_extensions(fields.enter(SEQUENCE)?)?;
        (is_version_2 && has_same_algorithm).then_some(Self {
            signed,
            holder_name,
            holder_serial,
            issuer,
            validity,
            attributes,
            extensions,
        })
    }

    /// Returns the attributes and when they expire. `owner` is the verified certificate behind the proxy.
    pub(crate) fn verify(
        self,
        trust: &Trust,
        owner: &X509Certificate<'_>,
        hosts: &[String],
        now_ms: u64,
    ) -> Result<(VoAttributes, u64), VomsError> {
        // The standard names the holder by its issuer; older VOMS servers name it by its subject.
        if ![owner.issuer(), owner.subject()].iter().any(|name| name.as_raw() == self.holder_name)
            || owner.raw_serial() != self.holder_serial
        {
            return Err(VomsError::Holder);
        }
        let ([from, until], now_s) = (self.validity, to_s(now_ms));
        if from.timestamp() > now_s.saturating_add(SKEW_S) || until.timestamp() <= now_s {
            return Err(VomsError::Dates);
        }
        if self.extensions.has_unknown_critical {
            return Err(VomsError::Extension);
        }
        let is_ours = |target: &&[u8]| hosts.iter().any(|host| host.as_bytes().eq_ignore_ascii_case(target));
        if self.extensions.targets.as_ref().is_some_and(|targets| !targets.iter().any(is_ours)) {
            return Err(VomsError::Target);
        }
        let VoAttributes { vo, fqans } = &self.attributes;
        let is_own =
            |fqan: &String| fqan.strip_prefix('/').and_then(|path| path.split('/').next()) == Some(vo);
        if !fqans.iter().all(is_own) {
            return Err(VomsError::ForeignGroup);
        }
        self.verify_signer(trust, now_ms)?;
        Ok((self.attributes, to_ms(until)))
    }

    fn verify_signer(&self, trust: &Trust, now_ms: u64) -> Result<(), VomsError> {
        let (der, vo) = (self.extensions.signer, &self.attributes.vo);
        let signer = parse(der).map_err(VomsError::Signer)?;
        if !trust.is_voms_server(vo, &signer) {
            return Err(VomsError::UnknownSigner { vo: vo.clone(), signer: one_line(signer.subject()) });
        }
        trust
            .verify_issued(der, KeyUsage::server_auth(), now_ms)
            .or_else(|_| trust.verify_issued(der, KeyUsage::client_auth(), now_ms))
            .map_err(VomsError::Signer)?;
        if signer.subject().as_raw() != self.issuer || !self.signed.is_signed_by(&signer) {
            return Err(VomsError::Signature);
        }
        Ok(())
    }
}

fn read_attributes(attributes: Reader<'_>) -> Option<VoAttributes> {
    let mut fields = attributes.all()?.into_iter().map(|attribute| attribute.children());
    let mut values = fields.find_map(|mut fields| (fields.take(OID)?.content == FQANS).then_some(fields))?;
    let mut syntax = values.enter(SET)?.enter(SEQUENCE)?;
    // The VO is the scheme of a URI such as juno://voms.example.org:15000.
    let (vo, _) = printable(syntax.enter(FIRST_CHOICE)?.take(URI)?.content)?.split_once("://")?;
    let listed = syntax.enter(SEQUENCE)?.all().filter(|listed| listed.len() <= FQANS_MAX)?;
    let fqans = listed.iter().map(|fqan| Some(normalise_fqan(printable(fqan.content)?).to_owned()));
    Some(VoAttributes { vo: vo.to_owned(), fqans: fqans.collect::<Option<_>>()? })
}

fn printable(bytes: &[u8]) -> Option<&str> {
    let is_printable = bytes.len() <= 256 && bytes.iter().all(|byte| (b' '..=b'~').contains(byte));
    std::str::from_utf8(bytes).ok().filter(|_| is_printable)
}

fn read_extensions(list: Reader<'_>) -> Option<Extensions<'_>> {
    let mut extensions = Extensions::default();
    for extension in list.all()? {
        let mut fields = extension.children();
        let oid = fields.take(OID)?.content;
        let is_critical = fields.take(BOOLEAN).is_some_and(|flag| flag.content != [0]);
        let mut value = fields.enter(OCTET_STRING)?;
        match oid {
            SIGNER => extensions.signer = value.enter(SEQUENCE)?.enter(SEQUENCE)?.take(SEQUENCE)?.encoded,
            TARGETS => extensions.targets = Some(read_targets(value, 0)?),
            _ => extensions.has_unknown_critical |= is_critical,
        }
    }
    Some(extensions)
}

/// Collects the names in a list of targets. The implementations of VOMS nest them differently.
fn read_targets(list: Reader<'_>, depth: usize) -> Option<Vec<&[u8]>> {
    let mut names = Vec::new();
    for element in list.all().filter(|_| depth <= TARGET_DEPTH_MAX)? {
        match element.is_constructed() {
            true => names.extend(read_targets(element.children(), depth + 1)?),
            false => names.push(element.content),
        }
    }
    Some(names)
}
