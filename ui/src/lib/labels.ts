// Display text for API values whose wire names are not the standard terms.

const LABELS = new Map([
  // Node statuses.
  ["silent", "unresponsive"],
  // Snapshot statuses.
  ["kept", "ready"],
  ["making", "creating"],
  ["broken", "incomplete"],
  // Release stages.
  ["place", "placement"],
  ["rest", "rollout"],
]);

const EVENT_LABELS = new Map([
  ["deployment-stepped", "deployment step started"],
  ["deployment-settled", "deployment app done"],
  ["deployment-continued", "deployment resumed"],
  ["deployment-ended", "deployment finished"],
  ["instance-entered", "instance exec"],
  ["operation-ended", "operation finished"],
  ["run-ended", "run finished"],
  ["lock-taken", "lock acquired"],
  ["lock-ended", "lock released"],
  ["environment-put", "environment updated"],
  ["environment-ending", "environment expiring"],
  ["environment-ended", "environment deleted"],
  ["member-added", "server added"],
  ["member-removed", "server removed"],
  ["node-strangers", "node orphans"],
]);

/** The text for a node status, a snapshot status or a release stage. */
export const labelOf = (value: string): string => LABELS.get(value) ?? value;

/** The text for an event type. */
export const eventLabel = (type: string): string => EVENT_LABELS.get(type) ?? type.replaceAll("-", " ");
