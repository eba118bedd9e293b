//! Evaluates one constraint against nodes.

use crate::state::instance_index::KindInstances;
use crate::work;
use imbl::OrdMap;
use model::pattern::{Pattern, PatternError};
use model::{Constraint, Node, NodeId, Operator};
use std::collections::BTreeMap;

/// A constraint prepared for evaluation.
pub(super) struct Rule<'a> {
    pub(super) constraint: &'a Constraint,
    /// The compiled pattern of LIKE or UNLIKE.
    pub(super) pattern: Option<&'a Result<Pattern, PatternError>>,
    /// The number of MAX_PER or GROUP_BY.
    number: Option<u32>,
    /// For limits by host name: instance counts by node, one map per kind of instance.
    pub(super) node_counts: Vec<&'a OrdMap<NodeId, u32>>,
    /// All other instance counts, by field value.
    pub(super) counts: BTreeMap<String, u32>,
}

impl<'a> Rule<'a> {
    pub(super) fn of((constraint, pattern): (&'a Constraint, &'a Option<Result<Pattern, PatternError>>)) -> Self {
        let number = constraint.value.as_deref().and_then(|it| it.parse().ok());
        Self { constraint, pattern: pattern.as_ref(), number, node_counts: Vec::new(), counts: BTreeMap::new() }
    }

    /// Returns whether it limits the instances per value.
    pub(super) fn is_limit(&self) -> bool {
        matches!(self.constraint.operator, Operator::Unique | Operator::MaxPer)
    }

    /// Returns whether its result depends only on a node's attributes.
    pub(super) fn is_attribute_only(&self) -> bool {
        !self.constraint.is_counted() && !self.constraint.is_by_name()
    }

    /// Counts the app's instances of one kind. Limits by host name are looked up lazily per node.
    pub(super) fn count_all(&mut self, members: &'a KindInstances) {
        let field = &self.constraint.field;
        if !self.constraint.is_by_name() {
            for (value, n) in members.values(field).into_iter().flatten() {
                work::record(1);
                self.count(value, *n);
            }
        } else if self.is_limit() {
            self.node_counts.push(members.per_node());
        } else {
            for (id, n) in members.per_node() {
                work::record(1);
                self.count(id.as_str(), *n);
            }
        }
    }

    /// Adds `n` instances to a value's count.
    pub(super) fn count(&mut self, value: &str, n: u32) {
        match self.counts.get_mut(value) {
            Some(count) => *count += n,
            None => {
                self.counts.insert(value.to_owned(), n);
            }
        }
    }

    /// Returns the instance count for a node's value.
    fn count_on(&self, node: &NodeId, value: &str) -> u32 {
        self.node_counts.iter().filter_map(|it| it.get(node)).chain(self.counts.get(value)).sum()
    }

    /// Returns whether one more instance on the node satisfies the constraint.
    pub(super) fn is_satisfied_by(&self, node: &Node) -> bool {
        if self.pattern.is_some_and(Result::is_err) {
            // An invalid pattern matches no node, for LIKE and UNLIKE alike.
            return false;
        }
        let Some(value) = node.field(&self.constraint.field) else {
            return self.constraint.operator == Operator::Unlike;
        };
        let matches = || self.pattern.is_some_and(|it| it.as_ref().is_ok_and(|it| it.matches(value)));
        let count = || self.count_on(node.id(), value);
        match self.constraint.operator {
            Operator::Like => matches(),
            Operator::Unlike => !matches(),
            Operator::Is => self.constraint.value.as_deref() == Some(value),
            Operator::Cluster => match &self.constraint.value {
                Some(wanted) => wanted == value,
                None => self.counts.is_empty() || count() > 0,
            },
            Operator::Unique => count() == 0,
            Operator::MaxPer => count() < self.number.unwrap_or(0),
            Operator::GroupBy => self.keeps_groups_even(count()),
        }
    }

    /// A new value is always allowed. An existing one is allowed if there are enough groups and none is smaller.
    fn keeps_groups_even(&self, count: u32) -> bool {
        let enough = self.counts.len() >= self.number.unwrap_or(0) as usize;
        count == 0 || (enough && self.counts.values().all(|it| *it >= count))
    }

    pub(super) fn describe_violation(&self, node: &Node) -> String {
        let Constraint { field, operator, value } = self.constraint;
        if let Some(Err(unusable)) = self.pattern {
            return format!("constraint {field}:{} cannot be met: {unusable}", operator.name());
        }
        let value = value.as_deref().map(|it| format!(":{it}")).unwrap_or_default();
        let found = match node.field(field) {
            Some(found) => format!("the node's value is {found:?}"),
            None => "the node has no such attribute".to_owned(),
        };
        format!("constraint {field}:{}{value} is not met: {found}", operator.name())
    }
}
