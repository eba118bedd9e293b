//! Finds and reads app files, directories of them, and project templates.

pub(crate) mod compat;
pub(crate) mod deploy_request;
pub(crate) mod directory;
pub(crate) mod encrypted_secrets;
pub(crate) mod file;
pub(crate) mod mounted_files;
pub(crate) mod service_templates;
mod shared_services;
pub(crate) mod template;
