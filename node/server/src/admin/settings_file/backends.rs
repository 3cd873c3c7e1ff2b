//! Plans back ends.

use mucura_admin_api::calls::backends::{AddBackend, BackendAddress, RemoveBackend, UpdateBackend};
use mucura_admin_api::settings_file::BackendSection;
use mucura_metadata::placement::{BackendRecord, backends, blob_sum};
use mucura_types::Endpoint;

use super::export;
use super::planner::{Check, Planner, Secret, missing_file};
use crate::admin::backends::endpoint;
use crate::admin::error::AdminError;
use crate::admin::placement::check_name;

impl Planner<'_> {
    pub(super) fn set_backends(&mut self) -> Result<(), AdminError> {
        let records = backends(self.accounts.view)?;
        for (name, section) in &self.file.backends {
            self.enter(&["backends", name]);
            check_name("back end", name)?;
            self.set_backend(name.clone(), section, records.values().find(|record| record.name == *name))?;
        }
        Ok(())
    }

    fn set_backend(
        &mut self,
        name: String,
        section: &BackendSection,
        old: Option<&BackendRecord>,
    ) -> Result<(), AdminError> {
        let address = self.address(section.clone(), old.map(|old| &old.endpoint))?;
        let (endpoint, secret) = endpoint(address.clone())?;
        let missing_keys =
            section.keys_file.as_ref().filter(|file| !self.request.secret_files.contains_key(*file));
        if let Some(old) = old.filter(|old| old.endpoint == endpoint)
            && (secret.is_empty() || missing_keys.is_some() || self.store.backend_has_secret(old, &secret)?)
        {
            return Ok(());
        }
        if let Some(file) = missing_keys {
            return Err(missing_file(file));
        }
        let new = export::backend(&name, endpoint.clone());
        self.check(Check::Backend {
            name: name.clone(),
            endpoint: Box::new(endpoint),
            secret: secret.clone(),
        });
        let Some(old) = self.site.backends.get(&name) else {
            self.set(None, &new, &AddBackend { name, address });
            return Ok(());
        };
        let request = UpdateBackend { name, address, accept_missing: None };
        if !self.set(Some(old), &new, &request) {
            self.set_with_secret(Some(old), &new, Secret::Given(&secret), &request);
        }
        Ok(())
    }

    /// If the file with the keys is missing, the result has a placeholder as its secret, and serves only for comparing.
    fn address(&self, section: BackendSection, old: Option<&Endpoint>) -> Result<BackendAddress, AdminError> {
        let BackendSection { directory, s3, swift, container, project, domain, region, keys_file, ca_file } =
            section;
        let is_remote = s3.is_some() || swift.is_some();
        if is_remote != keys_file.is_some() || (!is_remote && (region.is_some() || ca_file.is_some())) {
            return Err(AdminError::invalid(
                "s3 and swift need a keys_file, and a directory has no other keys",
            ));
        }
        if swift.is_none() && (project.is_some() || domain.is_some()) {
            return Err(AdminError::invalid("project and domain are only for swift"));
        }
        let (old_user, old_ca) = match old {
            Some(Endpoint::S3(old)) => (Some(old.access_key.clone()), old.ca_certificates.clone()),
            Some(Endpoint::Swift(old)) => (Some(old.user.clone()), old.ca_certificates.clone()),
            _ => (None, None),
        };
        let files = &self.request.secret_files;
        let keys = keys_file.map(|name| match files.get(&name) {
            Some(file) => Ok((file.access_key.clone().unwrap_or_default(), file.text.clone())),
            None => old_user.map(|user| (user, "(stored)".to_owned())).ok_or_else(|| missing_file(&name)),
        });
        let (access_key, secret_key) = keys.transpose()?.unzip();
        let ca = ca_file.map(|name| {
            files.get(&name).map(|file| file.text.clone()).or(old_ca).ok_or_else(|| missing_file(&name))
        });
        Ok(BackendAddress {
            directory,
            s3_url: s3,
            swift_auth_url: swift,
            container,
            project,
            domain,
            region,
            access_key,
            secret_key,
            ca_certificates: ca.transpose()?,
        })
    }

    pub(super) fn remove_backends(&mut self) -> Result<(), AdminError> {
        for (id, BackendRecord { name, .. }) in backends(self.accounts.view)? {
            if self.file.backends.contains_key(&name) {
                continue;
            }
            self.enter(&["backends", &name]);
            if blob_sum(self.accounts.view, id)?.blobs > 0 {
                self.keep("--prune removes it once its data has moved away");
            } else {
                self.remove("it holds no data", &RemoveBackend { name });
            }
        }
        Ok(())
    }
}
