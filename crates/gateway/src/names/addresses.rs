//! Assigns each app a service address on first use, and keeps it across restarts.

use ipnet::Ipv4Net;
use model::AppId;
use std::collections::{BTreeMap, HashMap};
use std::fs::{self, File};
use std::io::{self, Write};
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};

const FILE: &str = "service-addresses.json";
const LOCK_FILE: &str = "service-addresses.lock";

/// Returns the address of the DNS server in a range.
pub(super) fn resolver_of(range: Ipv4Net) -> Ipv4Addr {
    Ipv4Addr::from_bits(range.network().to_bits() + 1)
}

/// The assigned addresses.
#[derive(Debug, Default)]
struct Assigned {
    by_address: BTreeMap<Ipv4Addr, AppId>,
    by_app: HashMap<AppId, Ipv4Addr>,
}

impl Assigned {
    fn insert(&mut self, address: Ipv4Addr, app: AppId) {
        if let Some(previous) = self.by_address.insert(address, app.clone()) {
            self.by_app.remove(&previous);
        }
        self.by_app.insert(app, address);
    }

    /// Chooses an address for a new app: the first unused one from its hash on, or else that of the app that was removed
    /// longest ago. Clients may still have a removed app's address cached.
    fn choose(
        &self,
        range: Ipv4Net,
        app: &AppId,
        removed: &[AppId],
        exists: impl Fn(&AppId) -> bool,
    ) -> Option<Ipv4Addr> {
        let first = resolver_of(range).to_bits() + 1;
        let count = range.broadcast().to_bits() - first;
        let start = fnv1a(app.as_str()) % count;
        let mut candidates = (start..count).chain(0..start).map(|n| Ipv4Addr::from_bits(first + n));
        candidates.find(|it| !self.by_address.contains_key(it)).or_else(|| {
            let unused = self.by_address.iter().filter(|it| !exists(it.1));
            unused.min_by_key(|(_, app)| removed.iter().position(|it| it == *app)).map(|it| *it.0)
        })
    }
}

/// The assigned addresses and their file.
#[derive(Debug)]
pub(super) struct AddressBook {
    range: Ipv4Net,
    dir: PathBuf,
    assigned: Mutex<Assigned>,
    /// The apps with an address that were removed since the gateway started, oldest first.
    removed: Mutex<Vec<AppId>>,
}

impl AddressBook {
    pub(super) fn open(range: Ipv4Net, dir: &Path) -> io::Result<Self> {
        fs::create_dir_all(dir)?;
        Ok(Self { range, dir: dir.to_owned(), assigned: Mutex::new(load(range, dir)?), removed: Mutex::default() })
    }

    pub(super) fn address_of(&self, app: &AppId) -> Option<Ipv4Addr> {
        lock(&self.assigned).by_app.get(app).copied()
    }

    pub(super) fn app_at(&self, address: Ipv4Addr) -> Option<AppId> {
        lock(&self.assigned).by_address.get(&address).cloned()
    }

    pub(super) fn note_removals<'a>(&self, apps: impl Iterator<Item = &'a AppId>) {
        for app in apps.filter(|it| self.address_of(it).is_some()) {
            let mut removed = lock(&self.removed);
            removed.retain(|it| it != app);
            removed.push(app.clone());
        }
    }

    /// Returns an app's address, assigning and saving one if needed. Blocks.
    pub(super) fn assign(&self, app: &AppId, exists: impl Fn(&AppId) -> bool) -> io::Result<Ipv4Addr> {
        // During an upgrade two gateways share the file, so it is locked and read again.
        let guard = File::create(self.dir.join(LOCK_FILE))?;
        guard.lock()?;
        let mut assigned = load(self.range, &self.dir)?;
        for (address, app) in &lock(&self.assigned).by_address {
            if !assigned.by_address.contains_key(address) && !assigned.by_app.contains_key(app) {
                assigned.insert(*address, app.clone());
            }
        }
        let address = if let Some(address) = assigned.by_app.get(app) {
            *address
        } else {
            let full =
                || io::Error::other(format!("all addresses in {} are in use; configure a larger range", self.range));
            let removed = lock(&self.removed).clone();
            let address = assigned.choose(self.range, app, &removed, exists).ok_or_else(full)?;
            assigned.insert(address, app.clone());
            self.save(&assigned)?;
            address
        };
        lock(&self.removed).retain(|it| assigned.by_app.contains_key(it));
        *lock(&self.assigned) = assigned;
        Ok(address)
    }

    fn save(&self, assigned: &Assigned) -> io::Result<()> {
        let temporary = self.dir.join(format!("{FILE}.new"));
        let mut file = File::create(&temporary)?;
        file.write_all(&serde_json::to_vec(&assigned.by_address)?)?;
        file.sync_all()?;
        fs::rename(temporary, self.dir.join(FILE))?;
        File::open(&self.dir)?.sync_all()
    }
}

/// Reads the saved addresses that are in `range`.
fn load(range: Ipv4Net, dir: &Path) -> io::Result<Assigned> {
    let path = dir.join(FILE);
    let saved: BTreeMap<Ipv4Addr, AppId> = match fs::read(&path) {
        Ok(bytes) => serde_json::from_slice(&bytes).unwrap_or_else(|error| {
            tracing::warn!(path = %path.display(), %error, "saved service addresses are corrupt; assigning new ones");
            BTreeMap::new()
        }),
        Err(error) if error.kind() == io::ErrorKind::NotFound => BTreeMap::new(),
        Err(error) => return Err(io::Error::new(error.kind(), format!("cannot read {}: {error}", path.display()))),
    };
    let mut assigned = Assigned::default();
    for (address, app) in saved.into_iter().filter(|it| range.contains(&it.0) && it.0 != resolver_of(range)) {
        assigned.insert(address, app);
    }
    Ok(assigned)
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// FNV-1a, which unlike the standard hasher is the same in every release.
fn fnv1a(text: &str) -> u32 {
    text.bytes().fold(0x811c_9dc5, |hash, byte| (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    fn app(n: u32) -> AppId {
        AppId::parse(&format!("/app-{n}")).unwrap()
    }

    /// Opens a book with 13 addresses.
    fn open(dir: &Path) -> AddressBook {
        AddressBook::open("198.18.0.0/28".parse().unwrap(), dir).unwrap()
    }

    #[test]
    fn addresses_are_unique_and_survive_a_restart() {
        let dir = tempfile::tempdir().unwrap();
        // Two gateways share the directory, as during an upgrade.
        let books = [open(dir.path()), open(dir.path())];
        let given: Vec<_> = (0..13).map(|n| books[n as usize % 2].assign(&app(n), |_| true).unwrap()).collect();
        let last_octets: BTreeSet<u8> = given.iter().map(|it| it.octets()[3]).collect();
        assert_eq!(last_octets, (2..15).collect());

        let book = open(dir.path());
        assert_eq!((0..13).filter_map(|n| book.address_of(&app(n))).collect::<Vec<_>>(), given);
        assert!(book.assign(&app(13), |_| true).unwrap_err().to_string().contains("larger range"));
    }

    #[test]
    fn addresses_of_removed_apps_are_reused_last_and_oldest_first() {
        let dir = tempfile::tempdir().unwrap();
        let book = open(dir.path());
        let given: Vec<_> = (0..12).map(|n| book.assign(&app(n), |_| true).unwrap()).collect();
        let removed = [app(7), app(3)];
        book.note_removals(removed.iter());
        let assign = |n| book.assign(&app(n), |it| !removed.contains(it)).unwrap();
        assert!(!given.contains(&assign(20)));
        assert_eq!([assign(21), assign(22)], [given[7], given[3]]);
        assert_eq!((book.address_of(&app(7)), book.app_at(given[7])), (None, Some(app(21))));
    }

    #[test]
    fn an_address_that_cannot_be_saved_is_not_used() {
        let dir = tempfile::tempdir().unwrap();
        let book = open(dir.path());
        fs::create_dir(dir.path().join(format!("{FILE}.new"))).unwrap();
        assert!(book.assign(&app(1), |_| true).is_err());
        assert_eq!(book.address_of(&app(1)), None);
    }
}
