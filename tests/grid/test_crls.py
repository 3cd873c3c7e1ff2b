"""CRLs that are signed with SHA-1, and CRLs that have expired."""

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import padding

from harness.grid_pki import PEM, Authority, Pki, der, oid, sequence
from harness.grid_site import BUCKET, READER, GridSite
from harness.provoked import Provoked
from harness.waiting import wait_for

SHA1_WITH_RSA, SHA256_WITH_RSA = (oid(f"1.2.840.113549.1.1.{last}") for last in (5, 11))


def signed_with_sha1(body, ca):
    body = body.replace(SHA256_WITH_RSA, SHA1_WITH_RSA)
    signature = ca.credential.key.sign(body, padding.PKCS1v15(), hashes.SHA1())
    return sequence(body, sequence(SHA1_WITH_RSA, der(5)), der(3, b"\0", signature))


def install(pki, name, *, has_sha1_certificate, crl_signer=None):
    """Installs a CA with a SHA-1 CRL. Returns the proxies of a valid and of a revoked certificate."""
    ca = Authority(f"/C=CN/CN={name}", "/C=CN").install(pki.ca_dir)
    people = [ca.issue(f"/C=CN/CN={person}") for person in ("Valid", "Revoked")]
    ca.revoke(people[1])
    crl = x509.load_pem_x509_crl(ca.file("r0").read_bytes())
    ca.file("r0").write_bytes(signed_with_sha1(crl.tbs_certlist_bytes, crl_signer or ca))
    if has_sha1_certificate:
        certificate = signed_with_sha1(ca.credential.certificate.tbs_certificate_bytes, ca)
        ca.file("0").write_bytes(x509.load_der_x509_certificate(certificate).public_bytes(PEM))
    return [pki.voms_proxy(person, READER) for person in people]


@pytest.fixture
def pki(folder):
    return Pki(folder / "pki")


def test_a_sha1_crl_counts_only_if_the_certificate_of_its_ca_uses_sha1(pki, folder):
    valid, revoked = install(pki, "Old", has_sha1_certificate=True)
    of_new_ca, _ = install(pki, "New", has_sha1_certificate=False)
    with_forged_crl, _ = install(pki, "Forged", has_sha1_certificate=True, crl_signer=pki.ca)
    site = GridSite(folder, pki)
    site.demo.log.announce(Provoked("two CRLs are invalid", ("cannot be used",)))
    with site:
        site.support_juno()
        assert BUCKET in site.request("GET", "/", cert=valid).text
        assert "has been revoked" in site.request("GET", "/", cert=revoked).text
        for proxy in (of_new_ca, with_forged_crl):
            assert "not a CA that this site trusts" in site.request("GET", "/", cert=proxy).text
        assert "the CRL of /C=CN/CN=Old is signed with SHA-1" in site.ctl.attempt("doctor").stdout


def test_with_the_setting_an_expired_crl_disables_its_ca_and_those_below(pki, folder):
    root = Authority("/C=CN/CN=Root", "/C=CN").install(pki.ca_dir)
    issuing = Authority("/C=CN/CN=Issuing", "/C=CN", root).install(pki.ca_dir)
    proxies = [pki.voms_proxy(ca.issue("/C=CN/CN=Wang"), READER) for ca in (root, issuing)]
    root.revoke(next_update_s=-60)
    with GridSite(folder, pki, MUCURA_GRID_REJECT_EXPIRED_CRLS="1") as site:
        site.support_juno()
        for proxy in proxies:
            assert "the CRL of the CA /C=CN/CN=Root has expired" in site.request("GET", "/", cert=proxy).text
        assert site.status("GET", "/", cert=pki.voms_proxy(pki.person(), READER)) == 200
        assert "so certificates are rejected" in site.ctl.attempt("doctor", "--json").stdout
        root.revoke()
        wait_for(lambda: site.status("GET", "/", cert=proxies[1]) == 200, 60, "the new CRL is loaded", 0.5)
