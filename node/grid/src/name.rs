//! Writes distinguished names as grid tools do: `/C=FR/O=CNRS/CN=Ada Lovelace`.

use x509_parser::prelude::{AttributeTypeAndValue, X509Name};

const SHORT_NAMES: [(&str, &str); 16] = [
    ("2.5.4.3", "CN"),
    ("2.5.4.4", "SN"),
    ("2.5.4.5", "serialNumber"),
    ("2.5.4.6", "C"),
    ("2.5.4.7", "L"),
    ("2.5.4.8", "ST"),
    ("2.5.4.9", "street"),
    ("2.5.4.10", "O"),
    ("2.5.4.11", "OU"),
    ("2.5.4.12", "title"),
    ("2.5.4.17", "postalCode"),
    ("2.5.4.42", "GN"),
    ("2.5.4.97", "organizationIdentifier"),
    ("0.9.2342.19200300.100.1.1", "UID"),
    ("0.9.2342.19200300.100.1.25", "DC"),
    ("1.2.840.113549.1.9.1", "emailAddress"),
];

/// The name in printable ASCII. Different names get different texts, except for the ASN.1 types of values.
pub(crate) fn one_line(name: &X509Name<'_>) -> String {
    let parts = name.iter_rdn().map(|rdn| rdn.iter().map(attribute).collect::<Vec<_>>().join("+"));
    parts.flat_map(|part| ["/".to_owned(), part]).collect()
}

fn attribute(attribute: &AttributeTypeAndValue<'_>) -> String {
    let oid = attribute.attr_type().to_id_string();
    let short = SHORT_NAMES.iter().find(|(known, _)| *known == oid).map_or(oid.as_str(), |(_, short)| short);
    let value = attribute.as_slice();
    // `CN=host/example.org` stays as it is, but a value must not be able to imitate a further attribute.
    let could_imitate = value.contains(&b'=');
    let escaped = value.iter().map(|byte| match byte {
        b'/' | b'+' if could_imitate => escape(*byte),
        b'\\' => escape(*byte),
        _ => printable(*byte),
    });
    format!("{short}={}", escaped.collect::<String>())
}

fn escape(byte: u8) -> String {
    format!("\\x{byte:02X}")
}

fn printable(byte: u8) -> String {
    if (b' '..=b'~').contains(&byte) { char::from(byte).to_string() } else { escape(byte) }
}

/// Rewrites a subject that another tool has printed, or a person has typed, as this crate writes it.
pub fn normalise_subject(text: &str) -> String {
    let spellings = [
        ("/Email=", "/emailAddress="),
        ("/EMAIL=", "/emailAddress="),
        ("/EMAILADDRESS=", "/emailAddress="),
        ("/E=", "/emailAddress="),
        ("/USERID=", "/UID="),
        ("\\/", "/"),
        ("\\+", "+"),
    ];
    let text: String = text.trim().bytes().map(printable).collect();
    spellings.iter().fold(text, |text, (other, ours)| text.replace(other, ours))
}
