//! The pages that the visitors of a link see. Without scripts they work too, but have no previews.

use axum::response::Response;
use http::{StatusCode, header};
use maud::{Markup, html};
use mucura_files::{FolderPage, ListedFile};
use mucura_identity::links::Link;
use mucura_identity::{AccountError, Message};
use mucura_people::ServiceError;
use mucura_s3_wire::dav::encode_path;
use mucura_s3_wire::sigv4::sign_form;
use mucura_s3_wire::time::parse_http_date;
use mucura_store::StoreError;
use mucura_types::Timestamp;
use mucura_types::units::SizeUnits;
use serde_json::{Value, json};

use super::Opened;
use crate::app;
use crate::describe::time;
use crate::gateway::Gateway;
use crate::pages::Page;
use crate::visit::Visit;

fn minute(at: Timestamp) -> String {
    format!("{} UTC", time(at).replace('T', " ").get(..16).unwrap_or_default())
}

fn drop_box_title(visit: &Visit) -> &'static str {
    visit.say("Send files", "Envoyer des fichiers", "发送文件")
}

/// The form that opens a link with a password or a count. It reveals nothing about the files.
pub(super) fn gate(visit: &Visit, link: &Link, base: &str, error: Option<&ServiceError>) -> Response {
    let content = html! {
        form method="post" action=(base) {
            @if link.known.has_password() {
                label { (visit.say("Password", "Mot de passe", "密码")) input type="password" name="password" autocomplete="off" required autofocus; }
            }
            @if link.openings_max.is_some() {
                p.hint { (visit.say("This link can be opened only a limited number of times. Each opening lasts up to twelve hours.", "Ce lien ne peut être ouvert qu’un nombre limité de fois. Chaque ouverture dure jusqu’à douze heures.", "此链接的打开次数有限，每次打开最长有效十二小时。")) }
            }
            button { (visit.say("Open", "Ouvrir", "打开")) }
        }
    };
    let title = match link.is_drop_box {
        true => drop_box_title(visit),
        false => visit.say(
            "Files were shared with you",
            "Des fichiers ont été partagés avec vous",
            "有人与您共享了文件",
        ),
    };
    let mut response = visit.page(title, error, content);
    if error.is_none() {
        // `curl --fail` must not store this page in place of the file, or report an upload as done.
        *response.status_mut() = StatusCode::FORBIDDEN;
    }
    response
}

/// What a page lists. It comes from the S3 front end, which authorises it like any request of the visitor.
async fn entries(opened: &Opened<'_>, prefix: &str) -> Result<FolderPage, ServiceError> {
    let (gateway, bucket) = (Gateway::of_visitor(opened.request, &opened.token), &opened.link.bucket);
    let found = if prefix.is_empty() || prefix.ends_with('/') {
        let after = opened.request.query("after").map(|name| format!("{prefix}{name}")).unwrap_or_default();
        gateway.list(bucket, (prefix, &after), false).await?
    } else {
        only_file(&gateway.head(bucket, prefix).await?, prefix)
    };
    found.map_err(|status| match status {
        StatusCode::FORBIDDEN => AccountError::Forbidden(Message::because(
            "LinkDenied",
            "the owner does not allow you to see these files",
        ))
        .into(),
        StatusCode::BAD_REQUEST => {
            AccountError::Invalid(Message::because("LinkDenied", "this file cannot be read through a link"))
                .into()
        }
        status => StoreError::Unavailable {
            reason: format!("the files cannot be listed now ({status}); try again later"),
        }
        .into(),
    })
}

fn only_file(response: &Response, key: &str) -> Result<FolderPage, StatusCode> {
    let text = |name| response.headers().get(name).and_then(|value| value.to_str().ok()).unwrap_or_default();
    let modified_ms = parse_http_date(text(header::LAST_MODIFIED)).unwrap_or_default();
    let mtime = mucura_metadata::parse_mtime(text(http::HeaderName::from_static("x-amz-meta-mtime")));
    let files = match response.status() {
        StatusCode::OK => vec![ListedFile {
            key: key.to_owned(),
            size: text(header::CONTENT_LENGTH).parse().unwrap_or_default(),
            modified_ms,
            mtime_ms: mtime.map_or(modified_ms, |mtime| mtime.0),
            etag: text(header::ETAG).trim_matches('"').to_owned(),
            writer: None,
            copies: None,
        }],
        StatusCode::NOT_FOUND => Vec::new(),
        status => return Err(status),
    };
    Ok(FolderPage { files, ..FolderPage::default() })
}

/// The file that the request names.
pub(super) async fn find_file(opened: &Opened<'_>) -> Result<ListedFile, ServiceError> {
    let missing =
        || AccountError::NotFound(Message::because("LinkedFileGone", "the linked file was moved or deleted"));
    Ok(entries(opened, &opened.key()).await?.files.pop().ok_or_else(missing)?)
}

/// A page of the web application for visitors, which shows `view`. Without scripts it has `content`.
fn page(opened: &Opened<'_>, title: &str, view: Value, content: Markup) -> Response {
    let (visit, link) = (opened.request, &opened.link);
    let sender = &link.limit.maker.name;
    let data = json!({
        "site": visit.console.site_name(), "sender": sender, "title": title, "bucket": link.bucket,
        "prefix": link.limit.path, "token": opened.token, "base": opened.base, "rest": opened.rest, "view": view,
    });
    let content =
        html! { p.hint { (visit.say("Shared by ", "Partagé par ", "共享者：")) (sender) } (content) };
    app::page(visit, "visitor", &data, title, content)
}

pub(super) async fn file(opened: &Opened<'_>) -> Page {
    let file = find_file(opened).await?;
    let name = file.key.rsplit('/').next().unwrap_or_default();
    let path = if opened.link.limit.is_folder() { &opened.rest } else { name };
    let download = format!("{}{}?download", opened.base, encode_path(path));
    let content = html! {
        p { (SizeUnits::Binary.format(file.size)) }
        a.button href=(download) { (opened.request.say("Download", "Télécharger", "下载")) }
    };
    Ok(page(opened, name, json!({ "kind": "file", "file": file, "download": download }), content))
}

pub(super) async fn listing(opened: &Opened<'_>) -> Page {
    let (visit, is_folder, prefix) = (opened.request, opened.link.limit.is_folder(), opened.key());
    let mut found = entries(opened, &prefix).await?;
    found.files.retain(|file| !is_folder || file.key != prefix);
    let is_empty = found.files.is_empty() && found.folders.is_empty();
    let folder_len = prefix.rfind('/').map_or(0, |slash| slash + 1);
    let name = |key: &str| key.get(folder_len..).unwrap_or_default().to_owned();
    let here = format!("{}{}", opened.base, encode_path(&opened.rest));
    let entry = |key: &str| html! { a href={ (here) (encode_path(&name(key))) } { (name(key)) } };
    let content = html! {
        @if !opened.rest.is_empty() { p { a href={ (here) "../" } { (visit.say("Up one folder", "Dossier parent", "上一级文件夹")) } } }
        @if is_empty {
            p { (visit.say("There are no files here.", "Il n’y a aucun fichier ici.", "这里没有文件。")) }
        } @else {
            table {
                thead { tr { th { (visit.say("Name", "Nom", "名称")) } th.number { (visit.say("Size", "Taille", "大小")) } th { (visit.say("Modified", "Modifié", "修改时间")) } } }
                tbody {
                    @for folder in &found.folders { tr { td colspan="3" { (entry(folder)) } } }
                    @for file in &found.files {
                        tr {
                            td { (entry(&file.key)) }
                            td.number { (SizeUnits::Binary.format(file.size)) }
                            td.time { (minute(Timestamp(file.mtime_ms))) }
                        }
                    }
                }
            }
        }
        @if is_folder && !is_empty {
            a.button href={ (here) "?zip" } { (visit.say("Download as zip", "Télécharger en zip", "下载为 zip")) }
        }
        @if let Some(last) = &found.next {
            a.button.plain href={ (here) "?after=" (encode_path(&name(last))) } { (visit.say("Next page", "Page suivante", "下一页")) }
        }
    };
    let title = prefix
        .trim_end_matches('/')
        .rsplit('/')
        .next()
        .filter(|name| !name.is_empty())
        .unwrap_or(&opened.link.bucket);
    let next = found.next.as_deref().map(name);
    let view = json!({ "kind": "folder", "folders": found.folders, "files": found.files, "next": next });
    Ok(if is_folder { page(opened, title, view, content) } else { visit.page(title, None, content) })
}

/// The script uploads through `/s3/`. Without scripts, the form posts straight to the S3 port, which sends the browser back here.
pub(super) fn drop_box(opened: &Opened<'_>) -> Response {
    let (visit, link) = (opened.request, &opened.link);
    let ((credentials, target), here) =
        (opened.credentials(), format!("{}{}", visit.console.config.url, opened.base));
    let times = (visit.service().now().0, link.credentials.expires.0);
    let fields = sign_form(
        &credentials,
        target,
        (&link.bucket, &link.limit.path),
        vec![("success_action_redirect", here)],
        times,
    );
    let received = visit.query("key").and_then(|key| Some(key.strip_prefix(&link.limit.path)?.to_owned()));
    let content: Markup = html! {
        @if let Some(name) = received { p.done role="status" { (name) (visit.say(" has arrived.", " est arrivé.", " 已送达。")) } }
        p { (visit.say("Only the owner of this drop box can see what you send.", "Seul le propriétaire de cette boîte de dépôt voit ce que vous envoyez.", "只有此收件箱的所有者能看到您发送的内容。")) }
        form method="post" action=(opened.bucket_url()) enctype="multipart/form-data" {
            @for (name, value) in &fields { input type="hidden" name=(name) value=(value); }
            label { (visit.say("A file of up to 5 GiB", "Un fichier de 5 Gio au plus", "不超过 5 GiB 的文件")) input type="file" name="file" required; }
            button { (visit.say("Send", "Envoyer", "发送")) }
        }
    };
    page(opened, drop_box_title(visit), json!({ "kind": "drop-box" }), content)
}
