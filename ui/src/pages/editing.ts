// The pages that edit a definition. They are loaded on demand.
export { Configuration } from "./app/configuration.tsx";
export { CreatePage } from "./create/create.tsx";
