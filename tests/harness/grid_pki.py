"""A grid CA with its trust directory, and proxies and VOMS attributes of every kind, valid or forged."""

import datetime
import hashlib
import ipaddress
import itertools
from dataclasses import dataclass

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec, padding, rsa
from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID

PEM, DER = serialization.Encoding.PEM, serialization.Encoding.DER
PROXY_CERT_INFO = "1.3.6.1.5.5.7.1.14"
INHERIT_ALL, INDEPENDENT, LIMITED = "1.3.6.1.5.5.7.21.1", "1.3.6.1.5.5.7.21.2", "1.3.6.1.4.1.3536.1.1.1.9"
VOMS = "1.3.6.1.4.1.8005.100.100"
_ATTRIBUTES = {"C": NameOID.COUNTRY_NAME, "O": NameOID.ORGANIZATION_NAME, "CN": NameOID.COMMON_NAME}
_numbers = itertools.count(1000)


def der(tag, *parts):
    content = b"".join(parts)
    size = len(content).to_bytes(2).lstrip(b"\0") or b"\0"
    return bytes([tag]) + (size if len(content) < 128 else bytes([128 + len(size)]) + size) + content


def sequence(*parts):
    return der(0x30, *parts)


def integer(number):
    return der(2, number.to_bytes(number.bit_length() // 8 + 1))


def oid(text):
    first, second, *rest = map(int, text.split("."))
    encoded = [40 * first + second]
    for arc in rest:
        encoded += [128 | arc >> shift & 127 for shift in (21, 14, 7) if arc >> shift] + [arc & 127]
    return der(6, bytes(encoded))


def after(seconds):
    return datetime.datetime.now(datetime.UTC) + datetime.timedelta(seconds=seconds)


def name_of(subject):
    """`subject` is a text such as /C=FR/CN=Ada, or a list of such parts whose values may have slashes."""
    parts = subject.split("/")[1:] if isinstance(subject, str) else subject
    pairs = (part.split("=", 1) for part in parts)
    return x509.Name([x509.NameAttribute(_ATTRIBUTES[kind], value) for kind, value in pairs])


def key_usage(signs=True, is_ca=False):
    return x509.KeyUsage(signs, False, not is_ca, False, False, is_ca, is_ca, False, False)


def unknown(identifier, value=b"\5\0"):
    return x509.UnrecognizedExtension(x509.ObjectIdentifier(identifier), value)


@dataclass
class Credential:
    """A key with its certificate, followed by the certificates that a client sends along."""

    key: object
    chain: list

    @property
    def certificate(self):
        return self.chain[0]

    @property
    def subject(self):
        return "".join(f"/{part.rfc4514_attribute_name}={part.value}" for part in self.certificate.subject)

    def save(self, path):
        """Writes the credential in the order of a proxy file. Returns the path as a text."""
        form = serialization.PrivateFormat.TraditionalOpenSSL
        key = self.key.private_bytes(PEM, form, serialization.NoEncryption())
        first, *rest = (certificate.public_bytes(PEM) for certificate in self.chain)
        path.write_bytes(b"".join([first, key, *rest]))
        path.chmod(0o600)
        return str(path)

    def sign(self, message):
        return self.key.sign(message, padding.PKCS1v15(), hashes.SHA256())


def certify(signer, subject, extensions, *, start_s=-3600, end_s=86_400 * 30, elliptic=False, issuer=None):
    """A new key with a certificate. Without a signer it signs itself."""
    key = ec.generate_private_key(ec.SECP256R1()) if elliptic else rsa.generate_private_key(65537, 2048)
    issuer = issuer or (signer.certificate.subject if signer else subject)
    builder = x509.CertificateBuilder(issuer, subject, key.public_key(), next(_numbers))
    builder = builder.not_valid_before(after(start_s)).not_valid_after(after(end_s))
    builder = builder.add_extension(x509.SubjectKeyIdentifier.from_public_key(key.public_key()), False)
    for extension, is_critical in extensions:
        builder = builder.add_extension(extension, is_critical)
    return Credential(key, [builder.sign(signer.key if signer else key, hashes.SHA256())])


def proxy(
    signer,
    *attributes,
    language=INHERIT_ALL,
    below_max=None,
    critical=True,
    extensions=(),
    base=None,
    added=("CN=4711",),
    signs=True,
    **options,
):
    """An RFC 3820 proxy. The options forge it: `base` replaces the signer's subject in its own."""
    info = sequence(b"" if below_max is None else integer(below_max), sequence(oid(language or INHERIT_ALL)))
    extensions = [(key_usage(signs), True), *extensions]
    if language:
        extensions.append((unknown(PROXY_CERT_INFO, info), critical))
    if attributes:
        extensions.append((unknown(f"{VOMS}.5", sequence(sequence(*attributes))), False))
    subject = x509.Name([*(base or signer).certificate.subject, *name_of(added)])
    made = certify(signer, subject, extensions, **{"end_s": 12 * 3600, "elliptic": True} | options)
    return Credential(made.key, made.chain + signer.chain)


def rewritten(credential, signer, old, new):
    """Replaces bytes of the first certificate and signs it again, for what the library refuses to write."""
    body = credential.certificate.tbs_certificate_bytes.replace(old, new)
    certificate = x509.load_der_x509_certificate(_signed(body, signer))
    return Credential(credential.key, [certificate, *credential.chain[1:]])


_SHA256_WITH_RSA = sequence(oid("1.2.840.113549.1.1.11"), der(5))


def _signed(body, signer):
    return sequence(body, _SHA256_WITH_RSA, der(3, b"\0", signer.sign(body)))


def attribute_certificate(
    server, holder, vo, fqans, *, start_s=-60, end_s=12 * 3600, target=None, signer=None, extension=None
):
    """What a VOMS server asserts about the holder of a certificate."""

    def names(name):
        return sequence(der(0xA4, name.public_bytes()))

    def time(seconds):
        return der(0x18, after(seconds).strftime("%Y%m%d%H%M%SZ").encode())

    listed = sequence(*(der(4, fqan.encode()) for fqan in fqans))
    syntax = sequence(der(0xA0, der(0x86, f"{vo}://localhost:15000".encode())), listed)
    signers = sequence(sequence(server.certificate.public_bytes(DER)))
    extensions = [sequence(oid(f"{VOMS}.10"), der(4, signers))]
    if target:
        targets = sequence(sequence(der(0xA0, der(0x86, target.encode()))))
        extensions.append(sequence(oid("2.5.29.55"), der(1, b"\xff"), der(4, targets)))
    if extension:
        extensions.append(sequence(oid(extension), der(1, b"\xff"), der(4, der(5))))
    body = sequence(
        integer(1),
        sequence(der(0xA0, names(holder.certificate.issuer), integer(holder.certificate.serial_number))),
        der(0xA0, names(server.certificate.subject)),
        _SHA256_WITH_RSA,
        integer(next(_numbers)),
        sequence(time(start_s), time(end_s)),
        sequence(sequence(oid(f"{VOMS}.4"), der(0x31, syntax))),
        sequence(*extensions),
    )
    return _signed(body, signer or server)


def openssl_hash(name):
    """The name of a CA's files in a trust directory."""
    parts = (sequence(oid(part.oid.dotted_string), der(0x0C, part.value.lower().encode())) for part in name)
    return hashlib.sha1(b"".join(der(0x31, part) for part in parts)).digest()[3::-1].hex()


class Authority:
    """A CA that may certify the subjects which begin with `namespace`."""

    def __init__(self, subject, namespace, parent=None, **options):
        constraints = [(x509.BasicConstraints(True, None), True), (key_usage(is_ca=True), True)]
        self.credential = certify(parent and parent.credential, name_of(subject), constraints, **options)
        self.namespace, self._revoked, self._files = namespace, [], None

    def issue(self, subject, *usages, host=False, signs=True, name="localhost", **options):
        extensions = [(x509.BasicConstraints(False, None), True), (key_usage(signs), True)]
        extensions.append((x509.ExtendedKeyUsage(usages or [ExtendedKeyUsageOID.CLIENT_AUTH]), False))
        if host:
            addresses = [x509.IPAddress(ipaddress.ip_address(f"127.0.0.{last}")) for last in (1, 2)]
            extensions.append((x509.SubjectAlternativeName([x509.DNSName(name), *addresses]), False))
        return certify(self.credential, name_of(subject), extensions, **options)

    def issue_host(self, subject):
        return self.issue(subject, ExtendedKeyUsageOID.SERVER_AUTH, host=True)

    def install(self, directory):
        """Writes the certificate, the signing policy and the CRL."""
        self._files = directory / openssl_hash(self.credential.certificate.subject)
        self.file("signing_policy").write_text(
            f"# Signing policy\naccess_id_CA X509 '{self.credential.subject}'\npos_rights globus CA:sign\n"
            f'cond_subjects globus \'"/C=XX/*" "{self.namespace}/*"\'\n'
        )
        self.revoke()
        self.file("0").write_bytes(self.credential.certificate.public_bytes(PEM))
        return self

    def file(self, extension):
        return self._files.with_suffix(f".{extension}")

    def revoke(self, *credentials, next_update_s=86_400):
        """Replaces the CRL in one step, as fetch-crl does."""
        for credential in credentials:
            entry = x509.RevokedCertificateBuilder(credential.certificate.serial_number, after(-60))
            self._revoked.append(entry.build())
        builder = x509.CertificateRevocationListBuilder().issuer_name(self.credential.certificate.subject)
        builder = builder.last_update(after(-7200)).next_update(after(next_update_s))
        for entry in self._revoked:
            builder = builder.add_revoked_certificate(entry)
        self.file("new").write_bytes(builder.sign(self.credential.key, hashes.SHA256()).public_bytes(PEM))
        self.file("new").replace(self.file("r0"))


class Pki:
    """A CA, a host certificate, and the VOMS servers of the VOs juno and lhcb, with their directories."""

    def __init__(self, folder):
        self.folder, self.ca_dir, self.voms_dir = folder, folder / "certificates", folder / "vomsdir"
        self.ca_dir.mkdir(parents=True)
        self.ca = Authority("/C=FR/O=Grid/CN=Test CA", "/C=FR/O=Grid").install(self.ca_dir)
        self.host = self.ca.issue_host("/C=FR/O=Grid/CN=localhost").save(folder / "host.pem")
        self.voms = {vo: self.ca.issue_host(f"/C=FR/O=Grid/CN=voms.{vo}.test") for vo in ("juno", "lhcb")}
        for vo, server in self.voms.items():
            (self.voms_dir / vo).mkdir(parents=True)
            self.lsc(vo).write_text(f"{server.subject}\n{self.ca.credential.subject}\n")

    def lsc(self, vo):
        return self.voms_dir / vo / "localhost.lsc"

    def person(self, name="Member"):
        return self.ca.issue(f"/C=FR/O=Grid/CN={name} {next(_numbers)}")

    def attributes(self, person, *fqans, vo="juno", **options):
        return attribute_certificate(self.voms[vo], person, vo, fqans, **options)

    def voms_proxy(self, person, *fqans, vo="juno", **options):
        """The file of a proxy with these FQANs."""
        return self.save(proxy(person, self.attributes(person, *fqans, vo=vo), **options))

    def save(self, credential):
        return credential.save(self.folder / f"proxy-{next(_numbers)}.pem")
