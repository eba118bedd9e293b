// Describes the requests in the audit log in words.

/** A pattern for `METHOD path`, and its description. The first match counts. */
const ACTIONS: [RegExp, string][] = [
  [/^POST \/v2\/apps(\/.+)\/restart$/, "Restart $1"],
  [/^DELETE \/v2\/apps(\/.+)\/tasks(?:\/[^/]+)?$/, "Kill instances of $1"],
  [/^POST \/v2\/tasks\/delete$/, "Kill instances"],
  [/^POST \/v2\/(app|pod|group)s\/?$/, "Create $1"],
  [/^(?:PUT|PATCH) \/v2\/(app|pod|group)s(\/.+)$/, "Change $1 $2"],
  [/^DELETE \/v2\/(app|pod|group)s(\/.+)$/, "Delete $1 $2"],
  [/^POST \/v3\/deploy$/, "Deploy"],
  [/^POST \/v3\/apply$/, "Apply a directory"],
  [/^PUT \/v3\/gateways\/([^/]+)\/approval$/, "Approve edge $1"],
  [/^DELETE \/v3\/gateways\/([^/]+)\/approval$/, "Revoke the approval of edge $1"],
  [/^DELETE \/v3\/members\/(.+)$/, "Remove server $1"],
  [/^DELETE \/v2\/leader$/, "Transfer leadership"],
  [/^POST \/v3\/plan$/, "Plan a deployment"],
  [/^POST \/v3\/apps(\/.+)\/rollback$/, "Roll back $1"],
  [/^POST \/v3\/deployments\/[^/]+\/rollback$/, "Roll back a deployment"],
  [/^POST \/v3\/deployments\/[^/]+\/pause$/, "Pause a deployment"],
  [/^POST \/v3\/deployments\/[^/]+\/promote$/, "Promote a canary"],
  [/^POST \/v3\/deployments\/[^/]+\/continue$/, "Resume a deployment"],
  [/^(?:POST \/v3\/deployments\/[^/]+\/cancel|DELETE \/v2\/deployments\/[^/]+)$/, "Cancel a deployment"],
  [/^PUT \/v3\/(secret|environment|release)s(\/.+)$/, "Set $1 $2"],
  [/^DELETE \/v3\/(secret|environment)s(\/.+)$/, "Remove $1 $2"],
  [/^PUT \/v3\/policies\/?(.*)$/, "Set the policy of /$1"],
  [/^DELETE \/v3\/policies\/?(.*)$/, "Remove the policy of /$1"],
  [/^POST \/v3\/perf(\/.+)$/, "Store a performance report of $1"],
  [/^POST \/v3\/certificates\/renew$/, "Renew a certificate"],
  [/^POST \/v3\/problems\/mutes$/, "Mute a problem"],
  [/^DELETE \/v3\/problems\/mutes$/, "Unmute a problem"],
  [/^POST \/v3\/operations\/[^/]+\/cancel$/, "Cancel an operation"],
  [/^PATCH \/v3\/settings$/, "Change the cluster settings"],
  [/^POST \/v3\/notifications\/([^/]+)\/test$/, "Send a test message to $1"],
  [/^POST \/v3\/tokens$/, "Create a token"],
  [/^DELETE \/v3\/tokens\/(.+)$/, "Revoke token $1"],
  [/^POST \/v3\/(?:session|login\/code)$/, "Log in"],
  [/^DELETE \/v3\/session$/, "Log out"],
  [/^POST \/v3\/locks$/, "Lock or pin"],
  [/^DELETE \/v3\/locks\/.+$/, "Unlock or unpin"],
  [/^POST \/v3\/data$/, "Take a data snapshot"],
  [/^DELETE \/v3\/data(\/.+)$/, "Remove data snapshot $1"],
  [/^POST \/v3\/imports(\/.+)$/, "Restore data to $1"],
  [/^DELETE \/v3\/imports(\/.+)$/, "Cancel the data restore of $1"],
  [/^POST \/v3\/volumes\/restore$/, "Restore volumes"],
  [/^DELETE \/v3\/volumes\/.+$/, "Destroy a volume"],
  [/^PUT \/v3\/nodes\/([^/]+)\/cordon$/, "Cordon or drain node $1"],
  [/^DELETE \/v3\/nodes\/([^/]+)\/cordon$/, "Uncordon node $1"],
  [/^DELETE \/v3\/nodes\/([^/]+)$/, "Remove node $1"],
  [/^GET \/v3\/instances\/([^/]+)\/exec$/, "Run a command in $1"],
  [/^GET \/v3\/snapshot$/, "Download a cluster backup"],
];

export function describeRequest(method: string, path: string): string {
  const request = `${method} ${path.split("?")[0]}`;
  const known = ACTIONS.find(([pattern]) => pattern.test(request));
  return known ? request.replace(...known) : method === "GET" ? "Read" : "Other change";
}

export const outcomeOf = (status: number): "accepted" | "denied" | "rejected" | "failed" =>
  status < 400 ? "accepted" : status === 401 || status === 403 ? "denied" : status < 500 ? "rejected" : "failed";
