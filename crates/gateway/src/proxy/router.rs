//! Finds the route for a host and path.
//!
//! Apps differ in how they read a path: some decode `%2F`, merge slashes or ignore `;parameters`. The router matches
//! the most lenient reading, and rejects the request unless the literal path is in the same route. Paths are therefore
//! forwarded unchanged, and no app can be led to a path that belongs to another route.
//!
//! Some apps also ignore case, or spaces and dots at the end of a segment. Those readings count only for the paths of
//! protected routes, so that `/Docs` and `/docs` can otherwise be different things. So do *aliases*, such as
//! `/admin.json` and `/index.php/admin`. Clients use those in good faith, so the caller decides about them.

mod spelling;

use spelling::{escapes, has_parent_segment, is_alias, lenient, other_readings};
use std::borrow::Cow;
use std::collections::HashMap;
use std::sync::Arc;

/// Routes by host and path prefix. Clones are cheap.
#[derive(Clone)]
pub(crate) struct Router<T> {
    /// By exact name, by `.example.com` for a wildcard, and by `*`.
    hosts: imbl::HashMap<String, Arc<Paths<T>>>,
}

/// Why a request has no route.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Miss {
    NotFound,
    /// Its route depends on how the path is read.
    Ambiguous,
    /// It is an alias of a protected route that cannot serve it.
    Alias,
}

#[derive(Clone)]
struct Paths<T> {
    root: Option<T>,
    /// The literal prefix and the route, by the prefix's lenient reading.
    prefixes: HashMap<Vec<u8>, (String, T)>,
    /// No key in `prefixes` is longer, which bounds the work for a long path.
    longest: usize,
    /// The keys in `prefixes` of the protected routes.
    protected: Vec<Vec<u8>>,
}

impl<T> Default for Router<T> {
    fn default() -> Self {
        Self { hosts: imbl::HashMap::new() }
    }
}

impl<T: Clone> Router<T> {
    pub(crate) fn insert(&mut self, host: &str, path: &str, route: T) {
        let empty = || Arc::new(Paths { root: None, prefixes: HashMap::new(), longest: 0, protected: Vec::new() });
        let paths = Arc::make_mut(self.hosts.entry(host_key(host).to_owned()).or_insert_with(empty));
        if path == "/" {
            paths.root = Some(route);
        } else {
            let key = lenient(path).into_owned();
            paths.longest = paths.longest.max(key.len());
            paths.protected.retain(|it| *it != key);
            paths.prefixes.insert(key, (path.to_owned(), route));
        }
    }

    /// Keeps other spellings of an inserted route's path from reaching a route with a shorter prefix.
    pub(crate) fn protect(&mut self, host: &str, path: &str) {
        if let Some(paths) = self.hosts.get_mut(host_key(host)).filter(|_| path != "/") {
            Arc::make_mut(paths).protected.push(lenient(path).into_owned());
        }
    }

    /// Removes a route unless another has replaced it.
    pub(crate) fn remove(&mut self, host: &str, path: &str, is_same: impl Fn(&T) -> bool) {
        let Some(paths) = self.hosts.get_mut(host_key(host)).map(Arc::make_mut) else { return };
        let key = lenient(path);
        if path == "/" {
            paths.root.take_if(|it| is_same(it));
        } else if paths.prefixes.get(&*key).is_some_and(|it| is_same(&it.1)) {
            paths.prefixes.remove(&*key);
            paths.protected.retain(|it| it[..] != key[..]);
        }
        if paths.root.is_none() && paths.prefixes.is_empty() {
            self.hosts.remove(host_key(host));
        }
    }

    /// Finds the route for a lowercase host name and a path that starts with a slash.
    pub(crate) fn find(&self, host: &str, path: &str) -> Result<&T, Miss> {
        self.find_with_aliases(host, path, &mut Vec::new())
    }

    /// Like [`Self::find`], and adds the other, protected routes of whose paths this one is an alias to `aliased`.
    pub(crate) fn find_with_aliases<'a>(
        &'a self,
        host: &str,
        path: &str,
        aliased: &mut Vec<&'a T>,
    ) -> Result<&'a T, Miss> {
        let mut reading = None;
        for paths in keys(host).filter_map(|key| self.hosts.get(key)) {
            if !paths.prefixes.is_empty() {
                let reading: &Cow<'_, [u8]> = reading.get_or_insert_with(|| lenient(path));
                if has_parent_segment(reading) {
                    return Err(Miss::Ambiguous);
                }
                let found = paths.longest_prefix(reading);
                if !paths.protected.is_empty() {
                    aliased.extend(paths.aliased(path, reading, found.map_or("", |(prefix, _)| prefix.as_str()))?);
                }
                if let Some((prefix, route)) = found {
                    let is_literal = path.strip_prefix(prefix).is_some_and(|it| it.is_empty() || it.starts_with('/'));
                    return if is_literal { Ok(route) } else { Err(Miss::Ambiguous) };
                }
            }
            if let Some(route) = &paths.root {
                return Ok(route);
            }
        }
        Err(Miss::NotFound)
    }

    /// Returns the route for `/` of the most specific host that matches, even if only a less specific one has any.
    pub(crate) fn root(&self, host: &str) -> Option<&T> {
        keys(host).find_map(|key| self.hosts.get(key))?.root.as_ref()
    }
}

impl<T> Paths<T> {
    /// Returns the protected routes of which a path is an alias. `found` is the prefix that its lenient reading has.
    fn aliased(&self, path: &str, reading: &[u8], found: &str) -> Result<Vec<&T>, Miss> {
        let (others, mut routes) = (other_readings(path, reading), Vec::new());
        for key in &self.protected {
            let Some((_, route)) = self.prefixes.get(key).filter(|(prefix, _)| prefix != found) else { continue };
            if escapes(reading, key, found) || others.iter().any(|other| has_parent_segment(other)) {
                return Err(Miss::Ambiguous);
            }
            if is_alias(reading, key, found) {
                routes.push(route);
            } else if others.iter().any(|other| is_alias(other, key, found)) {
                return Err(Miss::Ambiguous);
            }
        }
        Ok(routes)
    }

    fn longest_prefix(&self, path: &[u8]) -> Option<&(String, T)> {
        let ends = (1..=path.len().min(self.longest)).rev().filter(|end| path.get(*end).is_none_or(|it| *it == b'/'));
        ends.into_iter().find_map(|end| self.prefixes.get(&path[..end]))
    }
}

/// Returns the keys that match a host name, most specific first.
fn keys(host: &str) -> impl Iterator<Item = &str> {
    let wildcard = move || host.find('.').filter(|dot| *dot > 0).map(|dot| &host[dot..]);
    let exact = Some(host).filter(|it| !it.starts_with('.'));
    exact.into_iter().chain(std::iter::once_with(wildcard).flatten()).chain(["*"])
}

fn host_key(host: &str) -> &str {
    host.strip_prefix('*').filter(|it| !it.is_empty()).unwrap_or(host)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn router(routes: &[&'static str]) -> Router<&'static str> {
        let mut router = Router::default();
        for route in routes {
            let (host, path) = route.split_at(route.find('/').unwrap());
            router.insert(host, path, *route);
        }
        router
    }

    #[test]
    fn exact_host_wins_and_then_the_longest_prefix() {
        let router = router(&["a.test/", "a.test/api", "a.test/api/v2", "b.test/api", "*.test/", "*.test/x", "*/all"]);
        for (host, path, expect) in [
            ("a.test", "/", Ok("a.test/")),
            ("a.test", "/x", Ok("a.test/")),
            ("a.test", "/api", Ok("a.test/api")),
            ("a.test", "/api/", Ok("a.test/api")),
            ("a.test", "/apis", Ok("a.test/")),
            ("a.test", "/api/v2/users", Ok("a.test/api/v2")),
            ("a.test", "/api/v22", Ok("a.test/api")),
            ("b.test", "/x/y", Ok("*.test/x")),
            ("c.test", "/all", Ok("*.test/")),
            ("a.b.test", "/all", Ok("*/all")),
            ("a.b.test", "/", Err(Miss::NotFound)),
            ("test", "/", Err(Miss::NotFound)),
            (".test", "/", Err(Miss::NotFound)),
        ] {
            assert_eq!(router.find(host, path).copied(), expect, "{host}{path}");
        }
    }

    #[test]
    fn no_reading_of_a_path_crosses_routes() {
        let router = router(&["a.test/", "a.test/admin", "b.test/public", "c.test/"]);
        for path in
            ["/x/../admin", "/%61dmin", "//admin", "/./admin", "/admin%2Fx", "/admin;x", "/x/..;/admin", "/\\admin"]
        {
            assert_eq!(router.find("a.test", path), Err(Miss::Ambiguous), "{path}");
            assert_eq!(router.find("c.test", path), Ok(&"c.test/"), "{path}");
        }
        for path in ["/public/../x", "/public/%2e%2E/x", "/public/..%2fx", "/public/a%2fb/../../x", "/public/..%5cx"] {
            assert_eq!(router.find("b.test", path), Err(Miss::Ambiguous), "{path}");
        }
        for path in ["/public/a%2Fb", "/public//a", "/public/.well-known/a..b", "/public/a;b", "/public/%zz"] {
            assert_eq!(router.find("b.test", path), Ok(&"b.test/public"), "{path}");
        }
    }

    #[test]
    fn no_spelling_of_a_protected_path_reaches_a_shorter_route() {
        let mut router =
            router(&["a.test/", "a.test/users", "a.test/users/public", "a.test/docs", "b.test/users", "*/"]);
        router.protect("a.test", "/users");
        router.protect("b.test", "/users");
        for path in [
            "/Users",
            "/USERS/x",
            "/%55sers",
            "/u%C5%BFers",
            "/users.",
            "/users%20/x",
            "/users%A0",
            "/%20users",
            "/%2575sers",
            "/users%252Ejson",
            "/x/%252e%252e/users",
            "/;a%2Fb/users",
            "/Users/public",
        ] {
            assert_eq!(router.find("a.test", path), Err(Miss::Ambiguous), "{path}");
            assert_eq!(router.find("b.test", path), Err(Miss::Ambiguous), "{path}");
        }
        for (path, route) in [
            ("/users/X", "a.test/users"),
            ("/users/Public", "a.test/users"),
            ("/users/public", "a.test/users/public"),
            ("/Users2", "a.test/"),
            ("/Docs", "a.test/"),
        ] {
            assert_eq!(router.find("a.test", path), Ok(&route), "{path}");
        }
        router.insert("a.test", "/users", "open");
        assert_eq!(router.find("a.test", "/Users"), Ok(&"a.test/"));
    }

    #[test]
    fn removal_spares_a_replacement_and_earlier_clones() {
        let before = router(&["a.test/", "a.test/api"]);
        let mut after = before.clone();
        after.insert("a.test", "/api", "new");
        after.remove("a.test", "/api", |it| *it == "a.test/api");
        after.remove("a.test", "/", |it| *it == "a.test/");
        assert_eq!((after.find("a.test", "/api"), after.find("a.test", "/")), (Ok(&"new"), Err(Miss::NotFound)));
        after.remove("a.test", "/api", |_| true);
        assert!(after.hosts.is_empty());
        assert_eq!(before.find("a.test", "/api"), Ok(&"a.test/api"));
    }

    #[test]
    fn suffixes_and_front_controllers_are_aliases_of_a_protected_path() {
        let mut router = router(&["a/", "a/users", "a/users.css", "a/blog", "a/blog/v1.0", "a/app.php/staff"]);
        for path in ["/users", "/blog/v1.0", "/app.php/staff"] {
            router.protect("a", path);
        }
        for (paths, expect) in [
            (
                "/users.json /Users.JSON/ /users%2Ejson /users.json;a //users.tar.gz /users%00x /users::$DATA",
                Some("a/users"),
            ),
            (
                "/index.php/users /INDEX.PHP/users/1 /index.php//%75sers.xml /dispatch.fcgi/users /users.php",
                Some("a/users"),
            ),
            ("/blog/v1.0.json /blog/index.php/v1.0 /index.php/blog/v1.0", Some("a/blog/v1.0")),
            ("/staff /app_dev.php/staff/1", Some("a/app.php/staff")),
            (
                "/users/1.json /users.css /users-2.json /a/users.json /a.txt/users /index.php /blog.json /blog/v1.1 /100%25",
                None,
            ),
        ] {
            for path in paths.split(' ') {
                let mut aliased = Vec::new();
                router.find_with_aliases("a", path, &mut aliased).unwrap();
                assert_eq!(aliased, Vec::from_iter(&expect), "{path}");
            }
        }
    }
}
