// The addresses of apps.

/** Whether a browser can open the URL, which excludes TCP routes and wildcards. */
export const isWebUrl = (url: string): boolean => /^https?:\/\/[^*]+$/.test(url);

/** Splits a URL before each dot of its host and each slash of its path. */
export const urlParts = (url: string): string[] => url.split(/(?=\.)|(?<![:/])(?=\/.)/);

/** The full name by which other apps reach an app: `db.shop.ekiden.internal` for `/shop/db`. */
export const serviceName = (id: string): string => `${id.split("/").filter(Boolean).map((it) => it.replaceAll(".", "_")).reverse().join(".")}.ekiden.internal`;
