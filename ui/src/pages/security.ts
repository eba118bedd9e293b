// The pages about secrets and access control. They are loaded on demand.
export { PoliciesPage } from "./access/policies.tsx";
export { TokensPage } from "./access/tokens.tsx";
export { AuditPage } from "./audit/audit.tsx";
export { SecretsPage } from "./secrets/secrets.tsx";
