//! Cost allocation, budgets and the cost history.

use crate::support::{Cluster, MIB, app, id, image, node};
use cluster::cost::{Allocation, BudgetStatus, Grouping, Measurements, Rates};
use cluster::price::Money;
use cluster::testing::histories::SeededRng;
use cluster::*;

const HOUR_MS: u64 = 3_600_000;

fn path(text: &str) -> PathId {
    PathId::parse(text).unwrap()
}

fn money(text: &str) -> Money {
    text.parse().unwrap()
}

/// Returns a cluster of nodes with 4 cores, 8 GiB and these hourly prices.
fn priced(prices: &[&str]) -> Cluster {
    let mut cluster = Cluster::with_nodes(0);
    for (n, price) in prices.iter().enumerate() {
        cluster.register(&format!("n{n}"), &[("price_per_hour", price)]).unwrap();
    }
    cluster
}

/// Returns an app whose instances each reserve an eighth of a node, which costs 73 a month at 0.8 an hour.
fn eighth(name: &str, instances: u32) -> AppSpec {
    let mut spec = app(name, instances);
    spec.run.resources = Resources { cpu_milli: 500, memory_bytes: 1024 * MIB, disk_bytes: 0 };
    spec
}

fn set_budget(cluster: &mut Cluster, group: &str, monthly: &str, enforce: bool) {
    let policy = RunPolicy { budget: Some(Budget { monthly: money(monthly), enforce }), ..RunPolicy::default() };
    cluster.submit(Command::SetRunPolicy { path: path(group), policy: Some(Box::new(policy)) }).unwrap();
}

fn deploy(cluster: &mut Cluster, spec: AppSpec) -> Result<(), String> {
    cluster.put(spec).map_err(|it| it.to_string())?;
    cluster.settle();
    Ok(())
}

fn make_environment(cluster: &mut Cluster, group: &str, apps: Vec<AppSpec>) -> Result<Applied, Rejected> {
    let apps = apps.into_iter().map(|it| (it, Expect::Any)).collect();
    let request = Box::new(DeployCommand {
        apps,
        force: false,
        once: None,
        options: DeploymentOptions::default(),
        passwords: Vec::new(),
    });
    cluster.submit(Command::PutEnvironment { path: path(group), options: EnvironmentOptions::default(), request })
}

/// Returns a cluster with odd prices and sizes, previews, labels, an update in progress and lost nodes, and the sum of
/// its hourly prices in millionths.
fn random_cluster(dice: &mut SeededRng) -> (Cluster, u64) {
    let (mut cluster, mut hourly) = (Cluster::with_nodes(0), 0);
    let settings = Settings { cost_cpu_percent: dice.roll(101) as u8, ..crate::support::settings() };
    let _ = cluster.submit(Command::Configure { settings });
    for n in 0..=dice.roll(6) {
        let millionths = [0, 1, dice.roll(200_000), dice.roll(2_000_000_000)][dice.roll(4)] as u64;
        let price = format!("{}.{:06}", millionths / 1_000_000, millionths % 1_000_000);
        let is_priced = dice.roll(5) > 0;
        let mut description = node(&format!("n{n}"), &[("price_per_hour", if is_priced { &price } else { "spot" })]);
        description.capacity.cpu_milli = 1 + dice.roll(8_000) as u64;
        description.capacity.memory_bytes = 1 + dice.roll(16_000) as u64 * 1_000_003;
        cluster.submit(Command::Register { node: description }).unwrap();
        hourly += if is_priced { millionths } else { 0 };
    }
    make_environment(&mut cluster, "/a/previews/pr-1", Vec::new()).unwrap();
    for n in 0..dice.roll(12) {
        let group = dice.pick(&["", "/a", "/a/b", "/a-b", "/a/previews/pr-1", "/a/previews/pr-1/c"]).unwrap();
        let mut spec = app(&format!("{group}/app{n}"), dice.roll(5) as u32);
        spec.run.resources.cpu_milli = dice.roll(1_500) as u64;
        spec.run.resources.memory_bytes = dice.roll(2_000) as u64 * 999_983;
        if let Some(team) = ["pay", "shop", ""].get(dice.roll(4)) {
            spec.policy.labels.insert("team".to_owned(), (*team).to_owned());
        }
        deploy(&mut cluster, spec.clone()).unwrap();
        let _ = match dice.roll(10) {
            0 => cluster.put(image(spec, "web:2")),
            1 => cluster.submit(Command::RemoveApp { app: spec.id, force: true }),
            2 => cluster.submit(Command::MarkLost { node: NodeId::new(&format!("n{}", dice.roll(6))) }),
            _ => continue,
        };
    }
    (cluster, hourly)
}

#[test]
fn app_costs_plus_idle_equal_node_prices_for_every_grouping() {
    let mut n_charged = 0;
    for seed in 0..150 {
        let dice = &mut SeededRng(seed);
        let (cluster, hourly) = random_cluster(dice);
        let mut measured = Measurements::new();
        for instance in cluster.state.instances() {
            let (cpu_milli, memory_bytes) = (dice.roll(6_000) as u64, dice.roll(3_000) as u64 * MIB);
            if dice.roll(3) > 0 {
                measured.insert(instance.id, Resources { cpu_milli, memory_bytes, disk_bytes: 0 });
            }
        }
        let (allocation, root) = (Allocation::of(&cluster.state, &measured), PathId::root());
        for by in ["app", "group", "env", "label:team", "label:absent"] {
            let lines = allocation.lines(&cluster.state, &root, &by.parse().unwrap());
            let apps: u64 = lines.iter().map(|(_, it)| it.spend.cost.0).sum();
            assert_eq!(apps + allocation.idle.0, hourly * 730, "seed {seed}, by {by}");
            assert!(lines.iter().all(|(_, it)| it.spend.cost >= it.spend.reserved.max(it.spend.used)), "seed {seed}");
        }
        assert_eq!((allocation.nodes.0, allocation.costs().idle()), (hourly * 730, allocation.idle), "seed {seed}");
        n_charged += u32::from(allocation.idle < allocation.nodes);
    }
    assert!(n_charged > 60, "only {n_charged} clusters charged an app");
}

#[test]
fn app_pays_for_the_larger_of_reservation_and_use() {
    let mut cluster = priced(&["0.8"]);
    deploy(&mut cluster, eighth("/web", 1)).unwrap();
    deploy(&mut cluster, eighth("/db", 1)).unwrap();
    let figures = |cpu_milli, mib| {
        let used = Resources { cpu_milli, memory_bytes: mib * MIB, disk_bytes: 0 };
        let allocation = Allocation::of(&cluster.state, &[(cluster.wanted("/web")[0], used)].into());
        let [web, db] = ["/web", "/db"].map(|it| allocation.apps[&id(it)].spend);
        [web.cost, web.reserved, web.used, db.cost, allocation.idle].map(Money::exact)
    };
    assert_eq!(figures(100, 256), ["73", "73", "16.425", "73", "438"]);
    assert_eq!(figures(2_000, 256), ["182.5", "73", "155.125", "73", "328.5"]);
    assert_eq!(figures(4_500, 1_024), ["299.3", "65.7", "299.3", "65.7", "219"], "CPU beyond the capacity");
}

#[test]
fn lost_node_is_idle_and_unpriced_node_is_unknown() {
    let mut cluster = priced(&["0.8"]);
    deploy(&mut cluster, eighth("/web", 2)).unwrap();
    cluster.register("plain", &[]).unwrap();
    cluster.submit(Command::MarkLost { node: NodeId::new("n0") }).unwrap();
    cluster.settle();
    let allocation = Allocation::of(&cluster.state, &Measurements::new());
    assert_eq!((allocation.idle, &allocation.unpriced[..]), (money("584"), &[NodeId::new("plain")][..]));
    assert!(allocation.apps[&id("/web")].is_unknown());
    let rates = Rates::of(&cluster.state).unwrap();
    assert_eq!(rates.monthly(&eighth("/web", 1).run.resources), money("73"), "the unpriced node is not free capacity");
}

#[test]
fn previews_have_their_own_lines() {
    let mut cluster = priced(&["0.8"]);
    make_environment(&mut cluster, "/shop/previews/pr-7", vec![eighth("/shop/previews/pr-7/api/web", 1)]).unwrap();
    for (name, instances) in [("/shop/api/web", 2), ("/shop/db", 1), ("/shopping", 0)] {
        deploy(&mut cluster, eighth(name, instances)).unwrap();
    }
    let allocation = Allocation::of(&cluster.state, &Measurements::new());
    let lines = |group, by| {
        let lines = allocation.lines(&cluster.state, &path(group), &by).into_iter();
        lines.map(|(name, it)| format!("{} {}", name.unwrap_or_default(), it.spend.cost.exact())).collect::<Vec<_>>()
    };
    assert_eq!(lines("/", Grouping::Environment), ["/shop 219", "/shop/previews/pr-7 73", " 0"]);
    assert_eq!(lines("/shop", Grouping::Group), ["/shop/api 146", "/shop 73", "/shop/previews/pr-7/api 73"]);
    assert_eq!(lines("/shop/db", Grouping::App), ["/shop/db 73"]);
}

#[test]
fn enforced_budget_rejects_only_growth() {
    let mut cluster = priced(&["0.8", "0.8"]);
    deploy(&mut cluster, eighth("/pay/api", 2)).unwrap();
    set_budget(&mut cluster, "/pay", "219", true);
    deploy(&mut cluster, eighth("/pay/api", 3)).unwrap();
    let refused = deploy(&mut cluster, eighth("/pay/web", 1)).unwrap_err();
    assert!(refused.contains("would cost 292.00 a month, and the budget is 219.00"), "{refused}");
    let scale = vec![Scaling { app: id("/pay/api"), instances: 4, expect: Expect::Any }];
    assert!(cluster.submit(Command::ScaleApps { apps: scale, force: true }).is_err());
    assert!(make_environment(&mut cluster, "/pay/pr-1", vec![eighth("/pay/pr-1/api", 1)]).is_err());
    deploy(&mut cluster, eighth("/payroll/api", 4)).unwrap();

    set_budget(&mut cluster, "/pay", "1", true);
    assert_eq!(cluster.summary("/pay/api"), "3 new healthy", "a budget stops nothing");
    cluster.crash(cluster.wanted("/pay/api")[0]);
    cluster.settle();
    cluster.wait(60_000);
    cluster.settle();
    assert_eq!(cluster.summary("/pay/api"), "3 new healthy", "a failed instance is replaced");
    let version = cluster.app("/pay/api").current.version;
    deploy(&mut cluster, image(eighth("/pay/api", 3), "web:2")).unwrap();
    let mut smaller = eighth("/pay/api", 2);
    smaller.run.resources.cpu_milli = 250;
    deploy(&mut cluster, smaller).unwrap();
    cluster.submit(Command::RestoreApp { app: id("/pay/api"), version, pin: None, force: false }).unwrap();
    cluster.settle();
    assert_eq!(cluster.app("/pay/api").current.spec.run.resources.cpu_milli, 500, "a rollback may grow");
}

#[test]
fn enforced_budget_counts_the_autoscaling_maximum() {
    let mut cluster = priced(&["0.8"]);
    set_budget(&mut cluster, "/", "219", true);
    let autoscaled = |max: u32| {
        let mut spec = eighth("/web", 1);
        spec.policy.add_labels(
            [("MIN", 1), ("MAX", max), ("CPU", 70)].map(|(key, n)| (format!("EKIDEN_AUTOSCALE_{key}"), n.to_string())),
        );
        spec
    };
    assert!(deploy(&mut cluster, autoscaled(4)).unwrap_err().contains("would cost 292.00"));
    deploy(&mut cluster, autoscaled(3)).unwrap();
}

#[test]
fn budget_without_enforcement_or_prices_rejects_nothing() {
    for (price, enforce) in [("0.8", false), ("unknown", true)] {
        let mut cluster = priced(&[price]);
        set_budget(&mut cluster, "/", "1", enforce);
        deploy(&mut cluster, eighth("/web", 3)).unwrap();
    }
}

#[test]
fn spending_outlives_the_app_and_moves_the_budget_status() {
    let mut cluster = priced(&["0.8"]);
    set_budget(&mut cluster, "/pay", "10", false);
    deploy(&mut cluster, eighth("/pay/api", 1)).unwrap();
    let allocation = |cluster: &Cluster| Allocation::of(&cluster.state, &Measurements::new());
    let report = |cluster: &Cluster| {
        let report = cluster.state.budget_reports(&allocation(cluster), &path("/"), Timestamp(cluster.now)).remove(0);
        (report.spent.to_string(), report.status())
    };
    let record = |cluster: &mut Cluster| cluster.apply(Command::RecordCosts { monthly: allocation(cluster).costs() });
    record(&mut cluster).unwrap();
    cluster.now += 85 * HOUR_MS;
    assert_eq!(report(&cluster), ("8.50".to_owned(), BudgetStatus::Forecast), "unrecorded time counts too");
    record(&mut cluster).unwrap();
    cluster.submit(Command::RemoveApp { app: id("/pay/api"), force: false }).unwrap();
    cluster.settle();
    assert_eq!(report(&cluster), ("8.50".to_owned(), BudgetStatus::Warning));
    for (budget, expect) in [("8", BudgetStatus::Exceeded), ("11", BudgetStatus::Ok)] {
        set_budget(&mut cluster, "/pay", budget, false);
        assert_eq!(report(&cluster).1, expect);
    }
    assert_eq!(cluster.state.within(&path("/other")).cost_history(), &CostHistory::default());
}
