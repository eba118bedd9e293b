//! Tokens, secrets and the rules that limit what users and apps may do.

mod grants;
mod redact;
mod revoked;
mod run_policy;
mod secret;
mod token;

pub use grants::{Grants, RESTRICTED_PARAMETERS, RequiredGrant};
pub use redact::Redactor;
pub use revoked::REVOKED_FOR_MS;
pub use revoked::RevocationList;
pub use run_policy::{Amount, Budget, Quota, QuotaUsage, RUN_POLICIES_MAX, RuleViolation, RunPolicy};
pub use secret::{
    CIPHERTEXT_BYTES_MAX, Ciphertext, LOGIN_NAME, Plaintext, SECRET_BYTES_MAX, SECRET_VERSIONS_KEPT, SECRETS_MAX,
    SECRETS_PER_APP_MAX, Secret, SecretValue,
};
pub use token::{LOGINS_MAX, LOGINS_PER_USER_MAX, Role, TOKENS_MAX, Token, TokenOptions};
