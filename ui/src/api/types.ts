// Made by scripts/types.mjs of the server's /v3/openapi.json: not to be edited.

/** Answer of `GET /v2/leader` (RAML `LeaderInfo`). */
export interface LeaderInfo {
  /** `host:port`. */
  leader: string;
}

/** Answer of `GET /metrics` in JSON (RAML `NewMetrics`). */
export interface Metrics {
  /** The form's version, of the library that Marathon used. */
  version: string;
  /** What only grows, by name. */
  counters: Record<string, Counted>;
  /** What goes up and down, by name. */
  gauges: Record<string, Measured>;
  /** What is measured many times, by name. */
  histograms: Record<string, Distribution>;
  /** Always empty. */
  meters: Record<string, Counted>;
  /** Always empty: times are among the histograms, in seconds. */
  timers: Record<string, Counted>;
}

/** A counter (RAML `Counter`). */
export interface Counted {
  /** How many. */
  count: number;
}

/** A gauge (RAML `Gauge`). */
export interface Measured {
  /** How much. */
  value: Number;
}

/** A JSON number; whole ones are printed without a fraction, as Marathon does: `1`, not `1.0`. */
export type Number = number;

/** A histogram (RAML `Histogram`). */
export interface Distribution {
  /** How many values there were. */
  count: number;
  /** Their mean. */
  mean: Number;
}

/** Body and answer of `POST /logging` (RAML `LoggerChange`). */
export interface LoggerChange {
  /** `off`, `error`, `warn`, `info`, `debug` or `trace`. */
  level: string;
  /** A module's path, such as `scheduler` or `api::handlers`; `ROOT` for all that have no level of their own. */
  logger: string;
  /** So long, seconds; for good where it is absent. */
  durationSeconds?: number;
}

/** Answer of `GET /v2/apps` (RAML `AppList`). */
export interface AppList {
  /** The apps, by id. */
  apps: AppInfo[];
}

/** An app and what is known of its instances (RAML `AppInfo`). */
export interface AppInfo {
  /** Its absolute path. */
  id: string;
  /** Resource roles; only ever `*`. */
  acceptedResourceRoles?: string[];
  /** Arguments for the image's entrypoint. */
  args?: string[];
  /** Each further launch delay is so many times the last. */
  backoffFactor: Number;
  /** The first launch delay after a failure. */
  backoffSeconds: number;
  /** Command line for `/bin/sh -c`. */
  cmd?: string;
  /** `[field, operator]` or `[field, operator, value]`. */
  constraints?: string[][];
  /** What is started. */
  container?: Container | null;
  /** Cores, to a thousandth. */
  cpus: Number;
  /** Apps and groups that a deployment brings to their new version first. */
  dependencies?: string[];
  /** MiB of disk. */
  disk: Number;
  /** Environment. */
  env?: Record<string, EnvValue>;
  /** Always empty. */
  executor: string;
  /** Files that are there before the process starts. */
  fetch?: Artifact[];
  /** Always 0. */
  gpus: number;
  /** Health checks. */
  healthChecks?: HealthCheck[];
  /** How many instances shall run. */
  instances: number;
  /** `YOUNGEST_FIRST` or `OLDEST_FIRST`. */
  killSelection: string;
  /** Labels. */
  labels: Record<string, string>;
  /** No launch delay is longer. */
  maxLaunchDelaySeconds: number;
  /** MiB of memory. */
  mem: Number;
  /** How instances are attached. */
  networks: Network[];
  /** Ports of apps on the host network; absent for others. */
  portDefinitions?: PortDefinition[];
  /** How a new instance is asked whether it may take an old one's place. */
  readinessChecks?: ReadinessCheck[];
  /** Whether port definitions name host ports. */
  requirePorts: boolean;
  /** What an app with persistent volumes says of lost nodes; kept, and without effect. */
  residency?: Residency | null;
  /** Always `*`. */
  role: string;
  /** The secrets that it has, by the names that `env` and volumes know them by. */
  secrets?: Record<string, SecretSource>;
  /** From the polite to the hard stop signal. */
  taskKillGracePeriodSeconds?: number;
  /** Whether the process has a terminal; absent unless it has. */
  tty?: boolean;
  /** What happens to instances of a lost node. */
  unreachableStrategy: UnreachableStrategy;
  /** Limits of a rolling update. */
  upgradeStrategy: UpgradeStrategy;
  /** User of the container's process. */
  user?: string;
  /** When this definition was accepted: its name. */
  version: string;
  /** When what changed last. */
  versionInfo?: VersionInfo | null;
  /** Instances on their way. */
  tasksStaged: number;
  /** Instances that run. */
  tasksRunning: number;
  /** Instances whose checks all succeed. */
  tasksHealthy: number;
  /** Instances with a failing check. */
  tasksUnhealthy: number;
  /** The deployments that change the app now. */
  deployments: DeploymentRef[];
  /** Its instances, where asked for. */
  tasks?: Task[];
  /** The last failure, where asked for and there was one. */
  lastTaskFailure?: TaskFailure | null;
  /** What the new instances of a deployment answer to the readiness check, where asked for. */
  readinessCheckResults?: ReadinessResult[];
  /** Counts by version, where asked for. */
  taskStats?: TaskStatsByVersion | null;
}

/** What is started (RAML `Container`). */
export interface Container {
  /** `DOCKER`, or `MESOS` where the user said so: Docker runs it all the same. */
  type: string;
  /** The image and its options. */
  docker?: DockerContainer | null;
  /** Ports of apps on a network of containers; absent on the host network. */
  portMappings?: PortMapping[];
  /** What is mounted. */
  volumes: Volume[];
}

/** An image and how it is run (RAML `DockerContainer`). */
export interface DockerContainer {
  /** Image reference. */
  image: string;
  /** Pull before every start. */
  forcePullImage: boolean;
  /** Whether it has all rights of the node's root, where the node's operator allows it. */
  privileged: boolean;
  /** Extra options for Docker. */
  parameters: DockerParameter[];
  /** What its registry is shown. */
  pullConfig?: PullConfig | null;
}

/** An extra option for Docker (RAML `DockerParameter`). */
export interface DockerParameter {
  /** The option's name, without dashes. */
  key: string;
  /** Its value. */
  value: string;
}

/** What a registry is shown (RAML `DockerPullConfig`). */
export interface PullConfig {
  /** One of the app's secrets, by the name in `secrets`: a `config.json` of Docker's. */
  secret: string;
}

/** A port of a container (RAML `ContainerPortMapping`). */
export interface PortMapping {
  /** The port inside; 0: the same as the host port. */
  containerPort: number;
  /** The host port; 0: any of the node's range. */
  hostPort?: number;
  /** Labels. */
  labels: Record<string, string>;
  /** Name. */
  name?: string;
  /** `tcp`, `udp` or `udp,tcp`. */
  protocol: string;
  /** Number for load balancers. */
  servicePort: number;
}

/** Something mounted (RAML `AppVolume`): one of its four kinds. */
export interface Volume {
  /** Path inside. */
  containerPath: string;
  /** A volume of a Docker driver. */
  external?: ExternalVolume | null;
  /** A directory of the node: its path there. */
  hostPath?: string;
  /** `RW` or `RO`; absent for a secret. */
  mode?: string;
  /** A directory that is kept on the node. */
  persistent?: PersistentVolume | null;
  /** A file with this one of the app's `secrets`. */
  secret?: string;
}

/** A volume of a Docker driver (RAML `DVDIExternalVolumeInfo`). */
export interface ExternalVolume {
  /** The driver's name for it. */
  name: string;
  /** For the driver; `dvdi/driver` names it. */
  options?: Record<string, string>;
  /** Always `dvdi`. */
  provider: string;
  /** Whether several apps may mount it. */
  shared: boolean;
  /** MiB, where it was given. */
  size?: number;
}

/** A directory that is kept on the node (RAML `PersistentVolumeInfo`). */
export interface PersistentVolume {
  /** MiB. */
  size: number;
  /** Always `root`. */
  type: string;
}

/** The value of a variable (RAML `EnvVarValueOrSecret`). */
export type EnvValue = string | {
  /** Which of `secrets`. */
  secret: string;
};

/** A file that is fetched before the start (RAML `Artifact`). */
export interface Artifact {
  /** Keep it on the node for the next instance. */
  cache: boolean;
  /** Path inside the sandbox. */
  destPath?: string;
  /** Make it executable. */
  executable: boolean;
  /** Unpack it. */
  extract: boolean;
  /** Where from. */
  uri: string;
}

/** A health check, all defaults filled in (RAML `AppHealthCheck`). */
export interface HealthCheck {
  /** The command, for `COMMAND`. */
  command?: Command | null;
  /** From the start to the first probe, seconds. */
  delaySeconds: number;
  /** So long after the start failures do not count. */
  gracePeriodSeconds: number;
  /** Whether answers 100–199 give no result; HTTP only. */
  ignoreHttp1xx?: boolean;
  /** From one probe to the next. */
  intervalSeconds: number;
  /** `IPv4` or `IPv6`, for probes over the network. */
  ipProtocol?: string;
  /** So many failures in a row end the instance; 0: never. */
  maxConsecutiveFailures: number;
  /** Path, for HTTP kinds. */
  path?: string;
  /** Port number. */
  port?: number;
  /** Position among the app's ports. */
  portIndex?: number;
  /** `HTTP`, `HTTPS`, `TCP`, `COMMAND`, `MESOS_HTTP`, `MESOS_HTTPS` or `MESOS_TCP`. */
  protocol: string;
  /** A probe that takes longer has failed. */
  timeoutSeconds: number;
}

/** A command line to check with (RAML `AppCommandCheck`). */
export interface Command {
  /** For `/bin/sh -c`. */
  value: string;
}

/** How instances are attached (RAML `Network`). */
export interface Network {
  /** Labels, of a named network. */
  labels?: Record<string, string>;
  /** `host`, `container/bridge` or `container`. */
  mode: string;
  /** Its name, in mode `container`. */
  name?: string;
}

/** A port of an app on the host network (RAML `PortDefinition`). */
export interface PortDefinition {
  /** Labels. */
  labels?: Record<string, string>;
  /** Name. */
  name?: string;
  /** Service port, and host port where ports are required. */
  port: number;
  /** `tcp`, `udp` or `udp,tcp`. */
  protocol: string;
}

/** A readiness check, all defaults filled in (RAML `ReadinessCheck`). */
export interface ReadinessCheck {
  /** The answers that mean ready. */
  httpStatusCodesForReady: number[];
  /** From one probe to the next. */
  intervalSeconds: number;
  /** Its name. */
  name: string;
  /** Path and query. */
  path: string;
  /** The name of the app's port that is asked. */
  portName: string;
  /** Whether the last answer is kept to be shown. */
  preserveLastResponse: boolean;
  /** `HTTP` or `HTTPS`. */
  protocol: string;
  /** A probe that takes longer has no answer. */
  timeoutSeconds: number;
}

/** What an app with persistent volumes says of lost nodes (RAML `AppResidency`). */
export interface Residency {
  /** Seconds. */
  relaunchEscalationTimeoutSeconds: number;
  /** `WAIT_FOREVER` or `RELAUNCH_AFTER_TIMEOUT`. */
  taskLostBehavior: string;
}

/** Which secret a name stands for (RAML `SecretDef`). */
export interface SecretSource {
  /** Its path. */
  source: string;
}

/** What happens to instances of a lost node (RAML `UnreachableStrategy`). */
export type UnreachableStrategy = string | {
  /** From the loss to forgetting. */
  expungeAfterSeconds: number;
  /** From the loss to the replacement. */
  inactiveAfterSeconds: number;
};

/** Limits of a rolling update (RAML `UpgradeStrategy`). */
export interface UpgradeStrategy {
  /** By this part the instances may be exceeded. */
  maximumOverCapacity: Number;
  /** This part of the instances stays healthy. */
  minimumHealthCapacity: Number;
}

/** When what changed last (RAML `VersionInfo`). */
export interface VersionInfo {
  /** When the number of instances did. */
  lastScalingAt: string;
  /** When anything else did, or the app was restarted. */
  lastConfigChangeAt: string;
}

/** A deployment, by name (RAML `Identifiable`). */
export interface DeploymentRef {
  /** Its id. */
  id: string;
}

/** One instance (RAML `Task`). */
export interface Task {
  /** Its app. */
  appId: string;
  /** Results of its health checks; absent while there is none. */
  healthCheckResults?: Health[];
  /** Where its ports are reached. */
  host: string;
  /** `<path _ joined>.<uuid>`; the UUID is the instance's id. */
  id: string;
  /** Its own addresses. */
  ipAddresses: IpAddress[];
  /** Its persistent volumes. */
  localVolumes: LocalVolume[];
  /** Its host ports. */
  ports: number[];
  /** Always `*`. */
  role: string;
  /** The app's service ports. */
  servicePorts: number[];
  /** Its node. */
  slaveId?: string;
  /** When it was placed. */
  stagedAt?: string;
  /** When it was seen running. */
  startedAt?: string;
  /** Mesos' name for its state: `TASK_RUNNING`. */
  state: string;
  /** The app's version it was launched for. */
  version?: string;
}

/** One check's results for one instance (RAML `Health`). */
export interface Health {
  /** Whether the last success is newer than the last failure. */
  alive: boolean;
  /** Failures in a row. */
  consecutiveFailures: Number;
  /** First success. */
  firstSuccess?: string;
  /** Last success. */
  lastSuccess?: string;
  /** Last failure. */
  lastFailure?: string;
  /** Why it was one. */
  lastFailureCause?: string;
  /** Whose results these are. */
  instanceId: string;
}

/** An address of an instance (RAML `IpAddr`). */
export interface IpAddress {
  /** The address. */
  ipAddress: string;
  /** `IPv4` or `IPv6`. */
  protocol: string;
}

/** A persistent volume of an instance (RAML `LocalVolumeId`). */
export interface LocalVolume {
  /** Its app. */
  runSpecId: string;
  /** Path inside. */
  containerPath: string;
  /** The reservation's id: the same for the instance's successor. */
  uuid: string;
  /** `<path _ joined>#<containerPath>#<uuid>` */
  persistenceId: string;
}

/** How an instance failed (RAML `TaskFailure`). */
export interface TaskFailure {
  /** Its app. */
  appId: string;
  /** Where it ran. */
  host: string;
  /** Why. */
  message: string;
  /** Its node. */
  slaveId?: string;
  /** Mesos' name for how it ended. */
  state: string;
  /** Which one. */
  taskId: string;
  /** When. */
  timestamp: string;
  /** The app's version it was launched for. */
  version: string;
}

/** What an instance answered last (RAML `TaskReadinessCheckResult`). */
export interface ReadinessResult {
  /** The check's name. */
  name: string;
  /** The instance's task id. */
  taskId: string;
  /** Whether it is ready. */
  ready: boolean;
  /** Its answer, where the check asks to keep it. */
  lastResponse?: ReadinessResponse | null;
}

/** An HTTP answer (RAML `ReadinessCheckHttpResponse`). */
export interface ReadinessResponse {
  /** Status. */
  status: number;
  /** Content type. */
  contentType: string;
  /** The body's beginning. */
  body: string;
}

/** Counts by how new instances are (RAML `TaskStatsByVersion`); a group without instances is absent. */
export interface TaskStatsByVersion {
  /** Those started after the last change of their number. */
  startedAfterLastScaling?: Stats | null;
  /** Those that run the wanted configuration. */
  withLatestConfig?: Stats | null;
  /** Those that run an older one. */
  withOutdatedConfig?: Stats | null;
  /** All. */
  totalSummary?: Stats | null;
}

/** A wrapper that Marathon has (RAML `Stats`). */
export interface Stats {
  /** What is in it. */
  stats: TaskStats;
}

/** Counts and ages (RAML `TaskStats`). */
export interface TaskStats {
  /** How many. */
  counts: TaskCounts;
  /** How old those that run are. */
  lifeTime?: LifeTime | null;
}

/** How many instances (RAML `TaskCounts`). */
export interface TaskCounts {
  /** On their way. */
  staged: number;
  /** Running. */
  running: number;
  /** With checks that all succeed. */
  healthy: number;
  /** With a failing check. */
  unhealthy: number;
}

/** How old instances are, seconds (RAML `TaskLifeTime`). */
export interface LifeTime {
  /** Mean. */
  averageSeconds: Number;
  /** Median. */
  medianSeconds: Number;
}

/** Answer of every change (RAML `DeploymentResult`). */
export interface DeploymentResult {
  /** The deployment that carries the change out. */
  deploymentId: string;
  /** The version that the apps move to. */
  version: string;
}

/** Answer of `GET /v2/apps/{group}/*`. */
export interface AppStar {
  /** The apps below the group, by id. */
  "*": AppInfo[];
}

/** Answer of lists and kills of tasks (RAML `TaskList`). */
export interface TaskList {
  /** The tasks. */
  tasks: Task[];
}

/** Answer of `GET /v2/apps/{id}/versions` (RAML `VersionList`). */
export interface VersionList {
  /** The versions, newest first. */
  versions: string[];
}

/** An app's definition, as printed: all defaults filled in (RAML `App`). */
export interface App {
  /** Its absolute path. */
  id: string;
  /** Resource roles; only ever `*`. */
  acceptedResourceRoles?: string[];
  /** Arguments for the image's entrypoint. */
  args?: string[];
  /** Each further launch delay is so many times the last. */
  backoffFactor: Number;
  /** The first launch delay after a failure. */
  backoffSeconds: number;
  /** Command line for `/bin/sh -c`. */
  cmd?: string;
  /** `[field, operator]` or `[field, operator, value]`. */
  constraints?: string[][];
  /** What is started. */
  container?: Container | null;
  /** Cores, to a thousandth. */
  cpus: Number;
  /** Apps and groups that a deployment brings to their new version first. */
  dependencies?: string[];
  /** MiB of disk. */
  disk: Number;
  /** Environment. */
  env?: Record<string, EnvValue>;
  /** Always empty. */
  executor: string;
  /** Files that are there before the process starts. */
  fetch?: Artifact[];
  /** Always 0. */
  gpus: number;
  /** Health checks. */
  healthChecks?: HealthCheck[];
  /** How many instances shall run. */
  instances: number;
  /** `YOUNGEST_FIRST` or `OLDEST_FIRST`. */
  killSelection: string;
  /** Labels. */
  labels: Record<string, string>;
  /** No launch delay is longer. */
  maxLaunchDelaySeconds: number;
  /** MiB of memory. */
  mem: Number;
  /** How instances are attached. */
  networks: Network[];
  /** Ports of apps on the host network; absent for others. */
  portDefinitions?: PortDefinition[];
  /** How a new instance is asked whether it may take an old one's place. */
  readinessChecks?: ReadinessCheck[];
  /** Whether port definitions name host ports. */
  requirePorts: boolean;
  /** What an app with persistent volumes says of lost nodes; kept, and without effect. */
  residency?: Residency | null;
  /** Always `*`. */
  role: string;
  /** The secrets that it has, by the names that `env` and volumes know them by. */
  secrets?: Record<string, SecretSource>;
  /** From the polite to the hard stop signal. */
  taskKillGracePeriodSeconds?: number;
  /** Whether the process has a terminal; absent unless it has. */
  tty?: boolean;
  /** What happens to instances of a lost node. */
  unreachableStrategy: UnreachableStrategy;
  /** Limits of a rolling update. */
  upgradeStrategy: UpgradeStrategy;
  /** User of the container's process. */
  user?: string;
  /** When this definition was accepted: its name. */
  version: string;
  /** When what changed last. */
  versionInfo?: VersionInfo | null;
}

/** Answer of the kill of one task (RAML `TaskSingle`). */
export interface TaskSingle {
  /** The task. */
  task: Task;
}

/** Answer of `GET /v2/apps/{id}`. */
export interface AppSingle {
  /** The app. */
  app: AppInfo;
}

/** A group and what is in it (RAML `GroupInfo`). Each part is absent where it is not asked for. */
export interface GroupInfo {
  /** Its absolute path. */
  id: string;
  /** Its own apps. */
  apps?: App[];
  /** Its own pods, with their instances. */
  pods?: PodStatus[];
  /** The groups in it. */
  groups?: GroupInfo[];
  /** Apps and groups that a deployment brings to their new version before the apps of this one. */
  dependencies: string[];
  /** When it, or something in it, last changed. */
  version?: string;
}

/** A pod and its instances (RAML `PodStatus`). */
export interface PodStatus {
  /** Its path. */
  id: string;
  /** Its definition. */
  spec: Pod;
  /** `STABLE`, `DEGRADED`, or `TERMINAL` while it is being removed. */
  status: string;
  /** Since when. */
  statusSince: string;
  /** Why, for people. */
  message?: string;
  /** Its instances that have not ended. */
  instances: PodInstanceStatus[];
  /** Instances that have ended, as far as they are remembered. */
  terminationHistory: TerminationHistory[];
  /** As of when this is. */
  lastUpdated: string;
  /** When it last changed. */
  lastChanged: string;
}

/** A pod's definition, as printed: all defaults filled in (RAML `Pod`). */
export interface Pod {
  /** Its absolute path. */
  id: string;
  /** Labels. */
  labels?: Record<string, string>;
  /** When this definition was accepted: its name. */
  version: string;
  /** User of the containers' processes that name none. */
  user?: string;
  /** Environment of all containers. */
  environment?: Record<string, EnvValue>;
  /** The secrets that it has, by the names that environments and volumes know them by. */
  secrets?: Record<string, SecretSource>;
  /** The containers. */
  containers: PodContainer[];
  /** What they may mount. */
  volumes?: PodVolume[];
  /** How instances are attached. */
  networks?: PodNetwork[];
  /** How many instances shall run. */
  scaling: PodScaling;
  /** How instances are placed and replaced. */
  scheduling: PodScheduling;
  /** What Marathon adds for its executor: always its defaults. Ekiden adds nothing. */
  executorResources?: ExecutorResources | null;
  /** Always `*`. */
  role: string;
}

/** One container of a pod (RAML `PodContainer`). */
export interface PodContainer {
  /** Its name, unique in the pod. */
  name: string;
  /** What is run; the image's own command if absent. */
  exec?: PodExec | null;
  /** What it takes of its node. */
  resources: PodResources;
  /** Its ports. */
  endpoints?: PodEndpoint[];
  /** Its image; the cluster's image for commands if absent. */
  image?: PodImage | null;
  /** Environment; wins over the pod's. */
  environment?: Record<string, EnvValue>;
  /** User of its process. */
  user?: string;
  /** Its health check. */
  healthCheck?: PodHealthCheck | null;
  /** Which volumes it sees. */
  volumeMounts?: PodMount[];
  /** Files that are there before its process starts. */
  artifacts?: PodArtifact[];
  /** Labels. */
  labels?: Record<string, string>;
  /** How it is ended. */
  lifecycle?: PodLifecycle | null;
  /** Whether its process gets a terminal. */
  tty?: boolean;
}

/** What a container runs (RAML `MesosExec`). */
export interface PodExec {
  /** The command. */
  command: PodCommand;
  /** Whether the first word of an `argv` takes the place of the image's entrypoint. */
  overrideEntrypoint?: boolean;
}

/** A command (RAML `MesosCommand`). */
export type PodCommand = {
  /** The command line. */
  shell: string;
} | {
  /** The words. */
  argv: string[];
};

/** What a container takes of its node (RAML `Resources`). */
export interface PodResources {
  /** Cores, to a thousandth. */
  cpus: Number;
  /** MiB of memory. */
  mem: Number;
  /** MiB of disk. */
  disk: Number;
  /** Always 0. */
  gpus: number;
}

/** A port of a container (RAML `Endpoint`). */
export interface PodEndpoint {
  /** Its name, unique in the pod. */
  name: string;
  /** The port inside; absent on the host network. */
  containerPort?: number;
  /** The host port; 0: any of the node's range; absent: none. */
  hostPort?: number;
  /** `tcp`, `udp` or both. */
  protocol?: string[];
  /** Labels. */
  labels?: Record<string, string>;
}

/** A container's image (RAML `Image`). */
export interface PodImage {
  /** Always `DOCKER`. */
  kind: string;
  /** Image reference. */
  id: string;
  /** Pull before every start. */
  forcePull?: boolean;
}

/** A health check of a container, all defaults filled in (RAML `HealthCheck`). */
export interface PodHealthCheck {
  /** By HTTP. */
  http?: PodHttpCheck | null;
  /** By a connection. */
  tcp?: PodTcpCheck | null;
  /** By a command in the container. */
  exec?: PodCommandCheck | null;
  /** So long after the start failures do not count, seconds. */
  gracePeriodSeconds: number;
  /** From one probe to the next. */
  intervalSeconds: number;
  /** So many failures in a row end the instance; 0: never. */
  maxConsecutiveFailures: number;
  /** A probe that takes longer has failed. */
  timeoutSeconds: number;
  /** From the start to the first probe. */
  delaySeconds: number;
}

/** A check by HTTP (RAML `HttpCheck`). */
export interface PodHttpCheck {
  /** Which of the container's endpoints. */
  endpoint: string;
  /** Path and query. */
  path?: string;
  /** `HTTP` or `HTTPS`. */
  scheme?: string;
}

/** A check by a connection (RAML `TcpCheck`). */
export interface PodTcpCheck {
  /** Which of the container's endpoints. */
  endpoint: string;
}

/** A check by a command (RAML `CommandCheck`). */
export interface PodCommandCheck {
  /** The command. */
  command: PodCommand;
}

/** A volume as one container sees it (RAML `VolumeMount`). */
export interface PodMount {
  /** The volume's name. */
  name: string;
  /** Path inside; relative to the sandbox where it has no leading slash. */
  mountPath: string;
  /** Whether the container may only read. */
  readOnly?: boolean;
}

/** A file that is fetched (RAML `Artifact`). */
export interface PodArtifact {
  /** Where from. */
  uri: string;
  /** Unpack it, if it is an archive. */
  extract: boolean;
  /** Make it executable. */
  executable: boolean;
  /** Keep it on the node for the next instance. */
  cache: boolean;
  /** Path inside the sandbox. */
  destPath?: string;
}

/** How a container is ended (RAML `Lifecycle`). */
export interface PodLifecycle {
  /** From the polite to the hard stop signal. */
  killGracePeriodSeconds?: Number | null;
}

/** What containers may mount (RAML `PodHostVolume`, `PodEphemeralVolume` and `PodSecretVolume`). */
export interface PodVolume {
  /** Its name, unique in the pod. */
  name: string;
  /** The directory of the node; absent for one that lives as long as the instance. */
  host?: string;
  /** A file with this one of the pod's `secrets`. */
  secret?: string;
}

/** How instances are attached (RAML `Network`). */
export interface PodNetwork {
  /** The Docker network's name, for mode `container`. */
  name?: string;
  /** `host`, `container/bridge` or `container`. */
  mode: string;
  /** Labels. */
  labels?: Record<string, string>;
}

/** How many instances shall run (RAML `FixedPodScalingPolicy`). */
export interface PodScaling {
  /** Always `fixed`. */
  kind: string;
  /** How many. */
  instances: number;
}

/** How instances are placed and replaced (RAML `PodSchedulingPolicy`). */
export interface PodScheduling {
  /** Launch delays after failures. */
  backoff: PodBackoff;
  /** Limits of a rolling update. */
  upgrade: UpgradeStrategy;
  /** Where instances may run. */
  placement?: PodPlacement | null;
  /** `YOUNGEST_FIRST` or `OLDEST_FIRST`. */
  killSelection: string;
  /** What happens to instances of a lost node. */
  unreachableStrategy: UnreachableStrategy;
}

/** Launch delays after failures (RAML `PodSchedulingBackoffStrategy`). */
export interface PodBackoff {
  /** The first, seconds. */
  backoff: Number;
  /** Each further one is so many times the last. */
  backoffFactor: Number;
  /** None is longer, seconds. */
  maxLaunchDelay: Number;
}

/** Where instances may run (RAML `PodPlacementPolicy`). */
export interface PodPlacement {
  /** The rules. */
  constraints?: PodConstraint[];
  /** Resource roles; only ever `*`. */
  acceptedResourceRoles?: string[];
}

/** A rule on nodes (RAML `Constraint`). */
export interface PodConstraint {
  /** `hostname`, or a node's attribute. */
  fieldName: string;
  /** What must hold of it. */
  operator: string;
  /** The operator's argument. */
  value?: string;
}

/** What Marathon's executor takes (RAML `ExecutorResources`). */
export interface ExecutorResources {
  /** Cores. */
  cpus: Number;
  /** MiB of memory. */
  mem: Number;
  /** MiB of disk. */
  disk: Number;
}

/** One instance of a pod (RAML `PodInstanceStatus`). */
export interface PodInstanceStatus {
  /** `<path _ joined>.marathon-<uuid>`. */
  id: string;
  /** `STAGING`, `STABLE`, `DEGRADED` or `TERMINAL`. */
  status: string;
  /** Since when. */
  statusSince: string;
  /** Why, for people. */
  message?: string;
  /** What its checks say. */
  conditions?: StatusCondition[];
  /** Where its ports are reached. */
  agentHostname?: string;
  /** Its node. */
  agentId?: string;
  /** What it takes of its node. */
  resources?: PodResources | null;
  /** Its addresses. */
  networks?: NetworkStatus[];
  /** Its containers. */
  containers?: ContainerStatus[];
  /** Where the definition is that it runs. */
  specReference?: string;
  /** As of when this is. */
  lastUpdated: string;
  /** When it last changed. */
  lastChanged: string;
  /** Always `*`. */
  role: string;
}

/** Something that holds, or not (RAML `StatusCondition`). */
export interface StatusCondition {
  /** What: `healthy`. */
  name: string;
  /** When its value last changed. */
  lastChanged: string;
  /** As of when this is. */
  lastUpdated: string;
  /** `true` or `false`. */
  value: string;
  /** Why. */
  reason?: string;
}

/** Addresses in a network (RAML `NetworkStatus`). */
export interface NetworkStatus {
  /** The network's name, where it has one. */
  name?: string;
  /** The addresses. */
  addresses: string[];
}

/** One container of an instance (RAML `ContainerStatus`). */
export interface ContainerStatus {
  /** Its name. */
  name: string;
  /** Mesos' name for its state: `TASK_RUNNING`. */
  status: string;
  /** Since when. */
  statusSince: string;
  /** Why, for people. */
  message?: string;
  /** What its check says. */
  conditions?: StatusCondition[];
  /** The instance's id and the container's name. */
  containerId?: string;
  /** Its ports. */
  endpoints?: EndpointStatus[];
  /** What it takes of its node. */
  resources?: PodResources | null;
  /** As of when this is. */
  lastUpdated: string;
  /** When it last changed. */
  lastChanged: string;
}

/** A port of a container that runs (RAML `ContainerEndpointStatus`). */
export interface EndpointStatus {
  /** Its name. */
  name: string;
  /** Its host port, where it has one. */
  allocatedHostPort?: number;
  /** What the check on it says. */
  healthy?: boolean;
}

/** An instance that has ended (RAML `TerminationHistory`). */
export interface TerminationHistory {
  /** Which one. */
  instanceID: string;
  /** When it started. */
  startedAt: string;
  /** When it ended, or the cluster learnt of it. */
  terminatedAt: string;
  /** Why, for people. */
  message?: string;
  /** Its containers. */
  containers: ContainerTermination[];
}

/** A container that has ended (RAML `ContainerTerminationHistory`). */
export interface ContainerTermination {
  /** The instance's id and the container's name. */
  containerId: string;
  /** Mesos' name for how it ended. */
  lastKnownState?: string;
  /** How, where it is known. */
  termination?: TerminationState | null;
}

/** How a container ended (RAML `ContainerTerminationState`). */
export interface TerminationState {
  /** Its exit code, where it had one. */
  exitCode?: number;
  /** Why, for people. */
  message?: string;
}

/** Answer of a dry run (RAML `DeploymentSteps`). */
export interface DeploymentSteps {
  /** What would be done, in order. */
  steps: DeploymentStep[];
}

/** Actions that are carried out side by side (RAML `DeploymentStep`). */
export interface DeploymentStep {
  /** The actions. */
  actions: DeploymentAction[];
}

/** What is done to one app (RAML `DeploymentAction`). */
export interface DeploymentAction {
  /** `StartApplication`, `StopApplication`, `ScaleApplication` or `RestartApplication`, or `…Pod`. */
  action: string;
  /** Which app. */
  app?: string;
  /** Or which pod. */
  pod?: string;
}

/** Body of `POST /v2/tasks/delete` (RAML `DeleteTasks`). */
export interface DeleteTasks {
  /** Task ids. */
  ids: string[];
}

/** A deployment under way (RAML `DeploymentStepInfo`). */
export interface Deployment {
  /** Its name. */
  id: string;
  /** The version that the apps move to. */
  version: string;
  /** Apps it changes. */
  affectedApps: string[];
  /** Pods it changes. */
  affectedPods: string[];
  /** All its steps. */
  steps: DeploymentStep[];
  /** The actions of the current one. */
  currentActions: DeploymentActionInfo[];
  /** Which step it is at, from 1. */
  currentStep: number;
  /** How many it has. */
  totalSteps: number;
}

/** An action under way (RAML `DeploymentActionInfo`). */
export interface DeploymentActionInfo {
  /** `StartApplication`, `StopApplication`, `ScaleApplication` or `RestartApplication`, or `…Pod`. */
  action: string;
  /** Which app. */
  app?: string;
  /** Or which pod. */
  pod?: string;
  /** What the instances that it brings up answer to the readiness check. */
  readinessCheckResults: ReadinessResult[];
}

/** An instance that was killed (RAML `Instance`). */
export interface PodInstance {
  /** `<path _ joined>.marathon-<uuid>`. */
  instanceId: string;
  /** How it is. */
  state: InstanceState;
  /** Where it is. */
  agentInfo?: AgentInfo | null;
  /** The version it was launched for. */
  runSpecVersion: string;
  /** What happens to it when its node is lost. */
  unreachableStrategy: UnreachableStrategy;
}

/** How an instance is (RAML `InstanceState`). */
export interface InstanceState {
  /** Marathon's name for its state: `Running`. */
  condition: string;
  /** Since when. */
  since: string;
  /** When it was seen running. */
  activeSince?: string;
  /** What its checks say. */
  healthy?: boolean;
  /** What is wanted of it: `Running` or `Decommissioned`. */
  goal: string;
}

/** Where an instance is (RAML `AgentInfo`). */
export interface AgentInfo {
  /** Where its ports are reached. */
  host: string;
  /** Its node. */
  agentId?: string;
  /** What constraints may name of the node. */
  attributes: AgentAttribute[];
}

/** An attribute of a node (RAML `AgentAttribute`). */
export interface AgentAttribute {
  /** Its name. */
  name: string;
  /** Its value. */
  text: string;
}

/** Answer of `GET /v2/queue` (RAML `Queue`). */
export interface Queue {
  /** The apps and pods that miss instances. */
  queue: QueueItem[];
}

/** An app or a pod that misses instances (RAML `QueueItem`). */
export interface QueueItem {
  /** The app; absent for a pod. */
  app?: App | null;
  /** The pod; absent for an app. */
  pod?: Pod | null;
  /** How many it misses. */
  count: number;
  /** How long its launches wait after failures. */
  delay: Delay;
  /** Since when it waits. */
  since: string;
  /** What the nodes said. */
  processedOffersSummary: ProcessedOffersSummary;
  /** The nodes that do not do, where asked for. */
  lastUnusedOffers?: UnusedOffer[];
}

/** A launch delay (RAML `QueueDelay`). */
export interface Delay {
  /** So long no launch is tried, seconds. */
  timeLeftSeconds: number;
  /** Whether launches are tried now. */
  overdue: boolean;
}

/** What the nodes said (RAML `ProcessedOffersSummary`); a node counts as an offer. */
export interface ProcessedOffersSummary {
  /** Nodes looked at. */
  processedOffersCount: Number;
  /** Nodes that did not do. */
  unusedOffersCount: Number;
  /** When one did not do. */
  lastUnusedOfferAt?: string;
  /** When one took an instance. */
  lastUsedOfferAt?: string;
  /** Reasons, in the order in which they are looked at. */
  rejectSummaryLastOffers?: DeclinedOfferStep[];
  /** The same. */
  rejectSummaryLaunchAttempt?: DeclinedOfferStep[];
}

/** One reason (RAML `DeclinedOfferStep`). */
export interface DeclinedOfferStep {
  /** Marathon's name for it. */
  reason: string;
  /** Nodes that failed here. */
  declined: number;
  /** Nodes that came so far. */
  processed: number;
}

/** A node that does not do (RAML `UnusedOffer`). */
export interface UnusedOffer {
  /** What it has to give. */
  offer: Offer;
  /** Why it does not do. */
  reason: string[];
  /** When it was looked at. */
  timestamp: string;
}

/** What a node has to give (RAML `Offer`). */
export interface Offer {
  /** The node's name: it is always the same offer. */
  id: string;
  /** Where its ports are reached. */
  hostname: string;
  /** The node's name. */
  agentId: string;
  /** What is free. */
  resources: OfferResource[];
  /** What constraints may name. */
  attributes: AgentAttribute[];
}

/** An amount of something, or numbers of ports (RAML `OfferResource`). */
export interface OfferResource {
  /** `cpus`, `mem`, `disk` or `ports`. */
  name: string;
  /** Always `*`. */
  role: string;
  /** How much. */
  scalar?: Number | null;
  /** Which. */
  ranges?: NumberRange[];
}

/** Numbers one after another, both ends included (RAML `NumberRange`). */
export interface NumberRange {
  /** The lowest. */
  begin: number;
  /** The highest. */
  end: number;
}

/** One event: its type and time, and what belongs to the type. */
export type Event = {
  /** When it happened. */
  timestamp: string;
} & ({
  eventType: "event_stream_attached";
  remoteAddress: string;
} | {
  eventType: "event_stream_detached";
  remoteAddress: string;
} | {
  eventType: "subscribe_event";
  clientIp: string;
  callbackUrl: string;
} | {
  eventType: "unsubscribe_event";
  clientIp: string;
  callbackUrl: string;
} | {
  eventType: "api_post_event";
  clientIp: string;
  uri: string;
  appDefinition: App;
} | {
  eventType: "pod_created_event";
  clientIp: string;
  uri: string;
} | {
  eventType: "pod_updated_event";
  clientIp: string;
  uri: string;
} | {
  eventType: "pod_deleted_event";
  clientIp: string;
  uri: string;
} | {
  eventType: "app_terminated_event";
  appId: string;
} | {
  eventType: "group_change_success";
  groupId: string;
  version: string;
} | {
  eventType: "deployment_info";
  plan: DeploymentPlan;
  currentStep: DeploymentStep;
} | {
  eventType: "deployment_step_success";
  plan: DeploymentPlan;
  currentStep: DeploymentStep;
} | {
  eventType: "deployment_success";
  id: string;
  plan: DeploymentPlan;
} | {
  eventType: "deployment_failed";
  id: string;
  plan: DeploymentPlan;
  reason: string;
} | {
  eventType: "status_update_event";
  slaveId: string;
  taskId: string;
  taskStatus: string;
  message: string;
  appId: string;
  host: string;
  ipAddresses: IpAddress[];
  ports: number[];
  version: string;
} | {
  eventType: "instance_changed_event";
  instanceId: string;
  condition: string;
  runSpecId: string;
  agentId: string;
  host: string;
  runSpecVersion: string;
} | {
  eventType: "health_status_changed_event";
  appId: string;
  instanceId: string;
  taskId: string;
  version: string;
  alive: boolean;
} | {
  eventType: "instance_health_changed_event";
  instanceId: string;
  runSpecId: string;
  runSpecVersion: string;
  healthy?: boolean;
} | {
  eventType: "add_health_check_event";
  appId: string;
  version: string;
  healthCheck: HealthCheck;
} | {
  eventType: "remove_health_check_event";
  appId: string;
} | {
  eventType: "failed_health_check_event";
  appId: string;
  taskId: string;
  instanceId: string;
  healthCheck: HealthCheck;
} | {
  eventType: "unhealthy_instance_kill_event";
  appId: string;
  taskId: string;
  instanceId: string;
  version: string;
  reason: string;
  host: string;
  slaveId: string;
} | {
  eventType: "unknown_instance_terminated_event";
  instanceId: string;
  runSpecId: string;
  condition: string;
});

/** A deployment as events tell of it (RAML `DeploymentPlan`). */
export interface DeploymentPlan {
  /** Its name. */
  id: string;
  /** The version that the apps move to. */
  version: string;
  /** All its steps. */
  steps: DeploymentStep[];
  /** A stand-in for the root group before; left out for readers of light plans. */
  original?: EmptyGroup | null;
  /** A stand-in for the root group after; left out for readers of light plans. */
  target?: EmptyGroup | null;
}

/** A group without content: some clients insist on one in every plan. */
export interface EmptyGroup {
  /** `/`. */
  id: string;
  /** The plan's version. */
  version: string;
  /** Empty. */
  apps: Record<string, unknown>[];
  /** Empty. */
  groups: Record<string, unknown>[];
  /** Empty. */
  pods: Record<string, unknown>[];
  /** Empty. */
  dependencies: Record<string, unknown>[];
}

/** Answer of `GET /v2/eventSubscriptions`. */
export interface CallbackUrls {
  /** Where events are posted to. */
  callbackUrls: string[];
}

/** Answer of `GET /v2/info` (RAML `MarathonInfo`). */
export interface Info {
  /** Always `marathon`: clients look for it. */
  name: string;
  /** The version of Marathon whose API this is. */
  version: string;
  /** What it really is: `ekiden 0.1.0`. */
  buildref: string;
  /** Whether there is a leader. */
  elected: boolean;
  /** The leader, `host:port`. */
  leader?: string;
  /** The cluster's id. */
  frameworkId?: string;
  /** As much of Marathon's configuration as has a meaning here. */
  marathon_config: MarathonConfig;
  /** Names of a part that Ekiden does not have; empty where clients insist on a text. */
  zookeeper_config: ZooKeeperConfig;
  /** Where the API listens. */
  http_config: HttpConfig;
}

/** As much of Marathon's configuration as has a meaning here (RAML `MarathonConfig`). */
export interface MarathonConfig {
  /** `ekiden`. */
  framework_name: string;
  /** Whether other members stand by. */
  ha: boolean;
  /** Instances survive the control plane. */
  checkpoint: boolean;
  /** This member's host. */
  hostname: string;
  /** Lowest service port chosen. */
  local_port_min: number;
  /** The service port after the highest chosen. */
  local_port_max: number;
  /** Always empty. */
  executor: string;
  /** Always empty. */
  features: string[];
  /** Always empty: there is no Mesos. */
  master: string;
  /** Always `*`. */
  mesos_role: string;
  /** Docker's name for the bridge network. */
  mesos_bridge_name: string;
  /** A leader that does not take a connection in this time is taken for gone, milliseconds. */
  leader_proxy_connection_timeout_ms: number;
  /** A leader that does not begin to answer in this time is given up, milliseconds. */
  leader_proxy_read_timeout_ms: number;
  /** Always 0: instances of lost nodes are replaced as their own strategies say. */
  task_lost_expunge_initial_delay: number;
  /** Always 0. */
  task_lost_expunge_interval: number;
  /** Where the web UI is. */
  webui_url?: string;
}

/** Ekiden has no ZooKeeper (RAML `ZooKeeperConfig`). */
export interface ZooKeeperConfig {
  /** Always empty. */
  zk: string;
  /** How many versions of an app are kept. */
  zk_max_versions: number;
  /** Always 0. */
  zk_connection_timeout: number;
  /** Always 0. */
  zk_session_timeout: number;
  /** Always 0. */
  zk_timeout: number;
}

/** Where the API listens (RAML `HttpConfig`). */
export interface HttpConfig {
  /** HTTP. */
  http_port: number;
  /** HTTPS; 0: none. */
  https_port: number;
}

/** A sentence (RAML `Message`). */
export interface Message {
  /** The sentence. */
  message: string;
}

/** Answer of `GET /v2/plugins`. */
export interface PluginList {
  /** Always empty. */
  plugins: Record<string, unknown>[];
}

/** Something that happened: the data of an event of `GET /v3/events` and `GET /v3/deployments/{deployment}/events`. */
export interface ClusterEvent {
  /** What it is called, as `instance-exited`. */
  type: string;
  /** When. */
  at: string;
  /** What, in a sentence. */
  message: string;
  /** Of which app or group. */
  app?: string;
  /** Of which instance, as a task's id. */
  instance?: string;
  /** On which node. */
  node?: string;
  /** Of which deployment. */
  deployment?: string;
  /** Who asked for it; absent: it came about by itself. */
  by?: string;
}

/** A part of `GET /v3/stream`: what it names is so now, and all else is as it was told before. */
export interface StreamPart {
  /** It is all there is: what a reader knows besides is gone. */
  whole: boolean;
  /** Apps and pods, in short. */
  apps?: AppSummary[];
  /** Apps and pods that are no more. */
  goneApps?: string[];
  /** Apps and pods to which something happened that their summary does not say: who shows their instances reads them again. */
  touchedApps?: string[];
  /** Deployments. */
  deployments?: Deployment2[];
  /** Nodes, without their tasks. */
  nodes?: Node[];
  /** Nodes that are no more. */
  goneNodes?: string[];
  /** All locks and pins, where one has changed. */
  locks?: Lock[];
}

/** An app or a pod, in short. */
export interface AppSummary {
  /** Its path. */
  id: string;
  /** `app` or `pod`. */
  kind: string;
  /** `running`, `deploying`, `waiting`, `delayed`, `suspended`, `degraded`, `crash-looping` or `lost`; of a job also `idle` or `failed`. */
  status: string;
  /** Why, in a few words: `memory`, `exit code 1`, `2 of 3`; absent where there is nothing to say. */
  reason?: string;
  /** Since when. It does not begin anew with each of several failures in a row. */
  since: string;
  /** When the next launch is tried, where that is put off after failures. */
  nextRetryAt?: string;
  /** How many instances failed and had to be replaced since the definition was changed last, or the app restarted. */
  restarts: number;
  /** Whether it waits for a node or for better times: `lost`, `crash-looping`, `delayed` and `waiting` do. */
  waits: boolean;
  /** What there is of it. */
  instances: AppInstances;
  /** Cores of each instance. */
  cpus: Number;
  /** MiB of memory of each instance. */
  mem: Number;
  /** The wanted version. */
  version: string;
  /** When anything but the number of instances was changed last. */
  configuredAt: string;
  /** The launch versions of those instances, including the last failed one, that have an earlier definition or predate a restart. Scaling does not outdate a version. Omitted in lists. */
  outdatedVersions?: string[];
  /** The image; of a pod, that of its first container. Absent where none is named. */
  image?: string;
  /** The images of the running instances, sorted. Absent when they all run `image`. */
  runningImages?: string[];
  /** What `image` stood for when it was accepted, `sha256:…`: all instances have it, whatever the tag leads to by now. */
  digest?: string;
  /** The deployment that changes it now. */
  deployment?: string;
  /** How an instance failed last. */
  lastFailure?: ShortFailure | null;
  /** What it has besides where it is a job: it runs to its end. */
  job?: Job | null;
  /** Its labels; in lists only those whose name and value are short, and no more than 32. */
  labels: Record<string, string>;
}

/** An app's instances, counted; those that are to end count no more. */
export interface AppInstances {
  /** How many shall run. */
  wanted: number;
  /** How many are missing, and are to be launched. */
  missing: number;
  /** Those on their way. */
  staged: number;
  /** Those that run. */
  running: number;
  /** Those of them that serve: healthy, where the app has health checks. */
  healthy: number;
  /** Those of them that fail their health checks. */
  unhealthy: number;
  /** Those on nodes that are lost: nobody knows how they are. */
  lost: number;
  /** Running instances that have an earlier definition than the desired one. Absent if there are none. */
  outdated?: number;
  /** Whether the app has health checks. */
  checked: boolean;
}

/** How an instance failed, in short. */
export interface ShortFailure {
  /** When the cluster learnt of it. */
  at: string;
  /** Which instance, as a task's id. */
  task: string;
  /** Where it ran. */
  node: string;
  /** The app's version it was launched for. */
  version: string;
  /** Why, as far as it fits into 200 bytes. */
  message: string;
}

/** What an app that is a job has besides. */
export interface Job {
  /** When it runs by itself, as `cron` has it; absent: when it is deployed. */
  schedule?: string;
  /** Where it is so late, such as `Europe/Berlin`; absent: in UTC. */
  timeZone?: string;
  /** When it runs next. */
  nextRunAt?: string;
  /** The run that is under way. */
  run?: JobRun | null;
  /** Those that ended, the newest first; in lists only the last that was not skipped. */
  runs: JobRun[];
}

/** One time that a job ran, or was to. */
export interface JobRun {
  /** The first has 1. */
  number: number;
  /** The deployment that had it run; absent: it was time. */
  deployment?: string;
  /** The time of the schedule for which it was; absent: somebody deployed it. */
  scheduledFor?: string;
  /** The version that was wanted then. */
  version: string;
  /** When it began. */
  startedAt: string;
  /** When it ended; absent while it is under way. */
  endedAt?: string;
  /** `succeeded`, `failed`, `stopped` or `skipped`; absent while it is under way. */
  result?: string;
  /** So many tries failed that had been started. */
  failures: number;
  /** The instance of the last try, as a task's id. */
  task?: string;
  /** Its exit code, where it had one. */
  exitCode?: number;
  /** Why it ended so, for people. */
  message?: string;
}

/** A deployment, also one that has ended. */
export interface Deployment2 {
  /** Its name. */
  id: string;
  /** The version that the apps move to; also when it was accepted. */
  version: string;
  /** `running`, `succeeded`, `failed`, `superseded`, `rolled-back` or `cancelled`. */
  status: string;
  /** What a CI job may end with, once it has ended: 0 where it succeeded, 3 where it failed, 5 where it was rolled back, 9 where it was cancelled or superseded. */
  exitCode?: number;
  /** By whom it is paused, and since when; absent: it is not. */
  paused?: Pause | null;
  /** The deployment that superseded it or rolled it back. */
  by?: string;
  /** When it ended. */
  endedAt?: string;
  /** It has failed when it makes no progress for so long; absent: it waits for ever. */
  deadlineSeconds?: number;
  /** Whether it is rolled back when it has failed. */
  rollback: boolean;
  /** Whether it restores earlier definitions; omitted if not. */
  isRollback?: boolean;
  /** Who asked. */
  requestedBy: Asker;
  /** Why. */
  comment?: string;
  /** The commit. */
  git?: Commit | null;
  /** The build in a CI. */
  ci?: Build | null;
  /** The release that it brings, such as `/pay/1.4.0`. */
  release?: string;
  /** The environment of the app file that it is for, such as `production`. */
  environment?: string;
  /** What it changes. */
  changes: Change[];
  /** What it waits for, in sentences; once it has failed, what it waited for then; empty if it ended otherwise. */
  waiting: string[];
  /** What instances of its apps left behind that failed: the last of each app; absent if there is nothing. */
  evidence?: Evidence[];
}

/** That a deployment does nothing until it is told to go on. */
export interface Pause {
  /** Who wished it. */
  by: Asker;
  /** Since when. */
  since: string;
}

/** Who asked for something; neither is there for what the control plane does by itself. */
export interface Asker {
  /** Who they say they are. */
  name?: string;
  /** Where they asked from. */
  address?: string;
}

/** A commit, as far as it is known. */
export interface Commit {
  /** Its name. */
  sha?: string;
  /** The branch or tag that was built. */
  branch?: string;
  /** The first line of its message. */
  subject?: string;
  /** The pull request that it belongs to. */
  pr?: string;
  /** The repository. */
  repo?: string;
}

/** A build in a CI, as far as it is known. */
export interface Build {
  /** Where it is shown. */
  url?: string;
  /** Its number or name. */
  build?: string;
  /** Who made the CI begin. */
  actor?: string;
}

/** What a deployment does to one app. */
export interface Change {
  /** Which app. */
  app: string;
  /** `create`, `remove`, `replace` or `scale`. */
  action: string;
  /** Its version before. */
  from?: string;
  /** Its version after. */
  to?: string;
  /** Whether this part is done. */
  settled: boolean;
  /** What runs of the app now; absent once the deployment has ended. */
  instances?: InstanceCounts | null;
}

/** What runs of an app, old and new. */
export interface InstanceCounts {
  /** How many shall run. */
  wanted: number;
  /** Those of the wanted version that are on their way. */
  newStaged: number;
  /** Those of the wanted version that run. */
  newRunning: number;
  /** Those of the wanted version that serve: they run, and are healthy where the app has health checks. */
  newServing: number;
  /** Those of older versions that have not ended. */
  old: number;
  /** Those of older versions that serve. */
  oldServing: number;
}

/** How an instance failed, and what it left behind. */
export interface Evidence {
  /** Its app. */
  app: string;
  /** Its name, as in `/v2/tasks`. */
  task: string;
  /** Where it ran. */
  node: string;
  /** The app's version it was launched for. */
  version: string;
  /** When the cluster learnt of it. */
  at: string;
  /** Why it failed, in a sentence. */
  message: string;
  /** The container of a pod that ended first. */
  container?: string;
  /** The exit code. */
  exitCode?: number;
  /** The signal that ended it, such as `KILL`. */
  signal?: string;
  /** The kernel ended it for want of memory. */
  outOfMemory: boolean;
  /** Docker's own remark. */
  error?: string;
  /** What a health check that failed was answered last. */
  health?: HealthAnswer | null;
  /** The last lines that it wrote, oldest first; empty as long as its agent has not told them. */
  lines: LogLine[];
  /** How many lines before these its agent keeps on the node. */
  moreLines: number;
  /** Why there are no lines although there may have been some. */
  missing?: string;
}

/** What a health check was answered that failed. */
export interface HealthAnswer {
  /** When. */
  at: string;
  /** The HTTP status, where there was one. */
  status?: number;
  /** Why it counts as a failure. */
  cause: string;
  /** How the answer's body begins. */
  body?: string;
}

/** A line that a container wrote. */
export interface LogLine {
  /** When, as Docker has it. */
  at: string;
  /** `stdout` or `stderr`. */
  stream: string;
  /** The line, without its end. */
  text: string;
}

/** A machine that runs instances. */
export interface Node {
  /** Its name. */
  name: string;
  /** Where its instances' ports are reached. */
  address: string;
  /** `ready`, `cordoned` or `draining` by somebody's wish, `degraded`, `silent` where it is not given up because most are, or `lost`. */
  status: string;
  /** Why it is cordoned, drained or degraded. */
  reason?: string;
  /** When it was given up. */
  lostSince?: string;
  /** Who has closed it for new instances; absent: nobody has. */
  cordon?: Cordon | null;
  /** What it offers. */
  capacity: Resources;
  /** What its instances and orphans hold. */
  used: Resources;
  /** The range of host ports it offers. */
  ports: PortRange;
  /** How many host ports its instances and orphans hold. */
  usedPorts: number;
  /** What constraints may name. */
  attributes: Record<string, string>;
  /** Versions of its agent and its Docker engine. */
  versions: Record<string, string>;
  /** How many instances it has; also ended ones whose containers were not yet confirmed removed. */
  nInstances: number;
  /** Containers on its engine that no assignment covers; absent if there are none. */
  orphans?: Orphan[];
  /** What is wrong with it, as far as that is seen; absent if nothing is, or it is lost. */
  conditions?: NodeCondition[];
  /** Its instances; for `GET /v3/nodes/{node}` only. */
  tasks?: Task[];
}

/** Somebody has closed a node for new instances. */
export interface Cordon {
  /** Whether its instances move to other nodes. */
  drain: boolean;
  /** Who has closed it. */
  by: string;
  /** Why; empty: nobody said. */
  reason: string;
  /** Since when. */
  since: string;
  /** When it opens by itself; absent: when somebody opens it. */
  until?: string;
}

/** An amount of resources, in the units of app definitions. */
export interface Resources {
  /** Cores. */
  cpus: Number;
  /** MiB of memory. */
  mem: Number;
  /** MiB of disk. */
  disk: Number;
}

/** A range of ports, both ends included. */
export interface PortRange {
  /** The lowest. */
  first: number;
  /** The highest. */
  last: number;
}

/** A container of this cluster that no assignment covers any more. It is left as it is until somebody removes it. */
export interface Orphan {
  /** The instance whose container it is. */
  id: string;
  /** The node on whose engine it is. */
  node: string;
  /** The app's path, as the container's label has it. */
  app: string;
  /** The name of the node whose agent made it, as its label has it. */
  madeBy: string;
  /** Whether it runs. */
  running: boolean;
  /** Why nobody speaks of it. */
  reason: string;
  /** When it was found. */
  since: string;
  /** Somebody ordered that it be ended and removed. */
  removing: boolean;
}

/** Something that is wrong with a node. */
export interface NodeCondition {
  /** `docker-away`, `disk-pressure`, `agent-stuck` or `starts-fail`, for which nothing new starts there, or `consul-away`, or `clock-wrong`. */
  name: string;
  /** Since when, as far as that is known. */
  since?: string;
  /** What it is, in a sentence. */
  message: string;
}

/** What somebody holds against changes by others, or what stays at a version. */
export interface Lock {
  /** Its name. */
  id: string;
  /** The app, pod or group that it is on; a group with everything in it. */
  path: string;
  /** `manual`: only its owner changes what is there. `pin`: the definition stays, whoever asks. */
  kind: string;
  /** Who has it. */
  owner: string;
  /** Why. */
  reason: string;
  /** Where to read more. */
  link?: string;
  /** Since when. */
  since: string;
  /** Until when; absent: until somebody ends it. */
  until?: string;
  /** The version that a pin holds. */
  version?: string;
}

/** Answer of `GET /v3/members`. */
export interface MemberList {
  /** The members, by address. */
  members: Member[];
}

/** A member of the control plane, as it says itself; or that it says nothing. */
export interface Member {
  /** Where its API is, `host:port`. */
  address: string;
  /** Its number among the members, by which it is removed, also where it says nothing; absent where nobody knows it yet. */
  id?: number;
  /** `leading`, `following`, `leaderless` where it knows no leader, or `unreachable`. */
  status: string;
  /** Why it is unreachable. */
  reason?: string;
  /** The rest is what it says itself; absent where it says nothing. */
  state?: MemberState | null;
}

/** What a member says of itself. */
export interface MemberState {
  /** Its number among the members. */
  id: number;
  /** `voter`, or `learner` as long as it lacks some of what the others have. */
  role: string;
  /** Ekiden's version. */
  version: string;
  /** Its wall clock. */
  time: string;
  /** By how much that is ahead of the middle one of the members' clocks, milliseconds; less than nothing where it is behind. */
  clockAheadMs: number;
  /** The term it is in. */
  term: number;
  /** The last entry of the log that it has applied. */
  applied: number;
  /** By how many entries it is behind the most advanced one that was asked. */
  behind: number;
  /** Where its log is. */
  dataDir: string;
  /** MiB that are free there; absent where the disk does not say it in time. */
  diskFree?: Number | null;
  /** MiB of that disk. */
  diskSize?: Number | null;
  /** Whether there is no room for more of the log, and changes are refused. */
  diskFull: boolean;
  /** The backups that it writes by itself; absent where it writes none. */
  backup?: BackupState | null;
}

/** How the backups of a member are. */
export interface BackupState {
  /** Where they are written. */
  directory: string;
  /** From one to the next, seconds. */
  everySeconds: number;
  /** When the last one was written. */
  last?: string;
  /** Why the last attempt failed; absent where it did not. */
  problem?: string;
}

/** Answer of `GET /v3/nodes`. */
export interface NodeList {
  /** The nodes, by name. */
  nodes: Node[];
  /** Whether silent nodes are given up. */
  breaker: Breaker;
}

/** Whether silent nodes are given up. While more than half of four or more are silent at once none is: it may be the leader who is cut off from them. */
export interface Breaker {
  /** Whether it is open, and none is given up. */
  open: boolean;
  /** Since when; absent while it is closed. */
  since?: string;
  /** The nodes that are silent; none while it is closed. */
  silent?: string[];
  /** Of how many that are not given up. */
  nNodes: number;
  /** How many instances on them are not replaced. */
  nInstances: number;
}

/** Body of `PUT /v3/nodes/{node}/cordon`. */
export interface CordonRequest {
  /** Whether its instances are to move to other nodes; they stay unless this is true. */
  drain?: boolean;
  /** Why. */
  reason?: string;
  /** For how long, such as `90m`, a week at most; absent: until somebody opens it. */
  for?: string;
}

/** Answer of `GET /v3/nodes/{node}/drain`: what draining the node would do now, or has left to do. */
export interface Drain {
  /** What goes, by app. */
  moves: Move[];
  /** What cannot go, by app. */
  stays: Stay[];
}

/** Where the instances of an app go. */
export interface Move {
  /** Which app or pod. */
  app: string;
  /** How many are started on which node. */
  to: Record<string, number>;
}

/** Instances of an app that cannot go. */
export interface Stay {
  /** Which app or pod. */
  app: string;
  /** How many. */
  instances: number;
  /** Why, in a sentence. */
  why: string;
  /** Changes of the definition with which they can, the smallest first. */
  suggestions?: Suggestion[];
}

/** A change that would place what is missing. */
export interface Suggestion {
  /** What is changed, in words: `mem 3900 instead of 8192`. */
  what: string;
  /** The change as a merge patch (RFC 7396) of the definition, as `PATCH /v2/apps/{id}` takes it. */
  set: Record<string, unknown>;
  /** The same on the command line; absent for a pod, which is changed from a file. */
  command?: string;
}

/** Answer of `GET /v3/rebalance`: which instances would be better off on other nodes. */
export interface Rebalance {
  /** So many were told to move before, and are still to go; nothing else is proposed until then. */
  moving: number;
  /** Which had best move, those that gain most first. */
  moves: Relocation[];
  /** Apps of which instances would be better off elsewhere, and cannot go. */
  stays: Bound[];
}

/** An instance that would be better off on another node. */
export interface Relocation {
  /** Which one, as a task's id. */
  instance: string;
  /** Its app or pod. */
  app: string;
  /** The node on which it is. */
  from: string;
  /** The node on which its successor would start. */
  to: string;
  /** What is better then, in a sentence. */
  why: string;
}

/** An app whose instances stay where they are. */
export interface Bound {
  /** Which app or pod. */
  app: string;
  /** Why, in a sentence. */
  why: string;
}

/** Body of `POST /v3/rebalance`. */
export interface RebalanceRequest {
  /** The instances that are to move, as `GET /v3/rebalance` names them. Those that cannot are passed over, and who was told before and is not among them stays. */
  instances: string[];
}

/** Answer of `POST /v3/breaker/force`. */
export interface GivenUp {
  /** The nodes that are lost from now on. */
  nodes: string[];
}

/** Answer of `GET /v3/orphans`. */
export interface OrphanList {
  /** The orphans, by node. */
  orphans: Orphan[];
}

/** Answer of `GET` and `POST /v3/orphans/adoption`: what adopting orphans would do, or what it does. */
export interface Adoption {
  /** The apps whose instances they are, by id. */
  apps: AdoptedApp[];
  /** Those that cannot be adopted, whatever their app is. */
  left: LeftOrphan[];
}

/** An app whose orphans are adopted. */
export interface AdoptedApp {
  /** Its path. */
  id: string;
  /** Those orphans: the instances whose containers they are. */
  orphans: string[];
  /** What the newest of them runs. */
  image: string;
  /** Whether the cluster does not know the app: they bring it back. */
  returns: boolean;
  /** How many instances it has then. */
  instances: number;
  /** How many are started besides. */
  started: number;
  /** How many are stopped, because they took the places of these, or are out of date. */
  stopped: number;
  /** Why the cluster refuses it; absent: it does not. */
  refused?: Problem | null;
}

/** Body of every answer below `/v3` with a status from 400 on: problem details (RFC 9457). */
export interface Problem {
  /** Where the page of its code is. */
  type: string;
  /** What its code means, in a few words. */
  title: string;
  /** The HTTP status. */
  status: number;
  /** What is wrong in this case. */
  detail: string;
  /** Its code, such as `E0142`: `ekiden explain E0142` prints its page. */
  code: string;
  /** What may help. */
  hint: string;
  /** All that is wrong with the body, each with its place. */
  violations?: Violation[];
  /** The deployments that hold an app. */
  deployments?: LockingDeployment[];
  /** The lock or pin that stands in the way. */
  lock?: Lock | null;
}

/** What is wrong at one place of a body. */
export interface Violation {
  /** Where, as `/container/portMappings(0)/hostPort`; `/` for the whole. */
  path: string;
  /** What. */
  message: string;
}

/** A deployment that holds an app: its name, as Marathon tells it, and why it still does. */
export interface LockingDeployment {
  /** Its id. */
  id: string;
  /** When it was accepted; absent where it has ended meanwhile. */
  since?: string;
  /** What it waits for, in sentences. */
  waiting?: string[];
}

/** An orphan that cannot be adopted. */
export interface LeftOrphan {
  /** The instance whose container it is. */
  id: string;
  /** The node on whose engine it is. */
  node: string;
  /** The app's path, as the container's label has it. */
  app: string;
  /** Why, in a sentence. */
  why: string;
}

/** Answer of `GET /v3/deployments`. */
export interface DeploymentList {
  /** Those under way and those that are remembered, oldest first. */
  deployments: Deployment2[];
}

/** Why a deployment waits or failed, an instance ended, or a node takes nothing new. */
export interface Account {
  /** `deployment`, `instance` or `node`. */
  kind: string;
  /** Its name. */
  id: string;
  /** How it is, in one word. */
  status: string;
  /** Since when, where that is known. */
  since?: string;
  /** Why, in sentences; what matters most comes first. */
  because: string[];
  /** What the instance left behind that failed. */
  evidence?: Evidence | null;
  /** What to do or to look at next: lines for a shell. */
  next: string[];
}

/** Answer of `GET /v3/apps`. */
export interface AppSummaryList {
  /** The apps and pods, by id. */
  apps: AppSummary[];
}

/** Answer of `POST /v3/deploy`: the deployment, and what is to be said of the request. */
export interface Deployed {
  /** Its name. */
  id: string;
  /** The version that the apps move to; also when it was accepted. */
  version: string;
  /** `running`, `succeeded`, `failed`, `superseded`, `rolled-back` or `cancelled`. */
  status: string;
  /** What a CI job may end with, once it has ended: 0 where it succeeded, 3 where it failed, 5 where it was rolled back, 9 where it was cancelled or superseded. */
  exitCode?: number;
  /** By whom it is paused, and since when; absent: it is not. */
  paused?: Pause | null;
  /** The deployment that superseded it or rolled it back. */
  by?: string;
  /** When it ended. */
  endedAt?: string;
  /** It has failed when it makes no progress for so long; absent: it waits for ever. */
  deadlineSeconds?: number;
  /** Whether it is rolled back when it has failed. */
  rollback: boolean;
  /** Whether it restores earlier definitions; omitted if not. */
  isRollback?: boolean;
  /** Who asked. */
  requestedBy: Asker;
  /** Why. */
  comment?: string;
  /** The commit. */
  git?: Commit | null;
  /** The build in a CI. */
  ci?: Build | null;
  /** The release that it brings, such as `/pay/1.4.0`. */
  release?: string;
  /** The environment of the app file that it is for, such as `production`. */
  environment?: string;
  /** What it changes. */
  changes: Change[];
  /** What it waits for, in sentences; once it has failed, what it waited for then; empty if it ended otherwise. */
  waiting: string[];
  /** What instances of its apps left behind that failed: the last of each app; absent if there is nothing. */
  evidence?: Evidence[];
  /** The apps that are as wanted already, and run so. */
  unchanged?: string[];
  /** What was accepted, and perhaps not meant. */
  warnings?: Violation[];
}

/** Answer of `POST /v3/plan`. */
export interface Plan {
  /** Names exactly this change: with it as `plan`, the same body is carried out as it was planned, or refused. */
  token: string;
  /** To how many apps something would happen; 0: all is as wanted. */
  changes: number;
  /** To which ones, in the order of their turns. */
  apps: PlannedApp[];
  /** Those that were asked for, and are as wanted. */
  unchanged?: string[];
  /** What its deployment would wait for without an end in sight, in sentences; absent: it comes to its end. */
  waiting?: string[];
  /** Whether it was followed only so far, and would go on. */
  goesOn?: boolean;
  /** Why it would be refused if it were asked for now: somebody holds what it changes. The rest is told as if nobody did. */
  refused?: Problem | null;
  /** What has no effect in the definitions, or not as it may have been meant. */
  warnings?: Violation[];
}

/** What would happen to an app. */
export interface PlannedApp {
  /** Its path. */
  id: string;
  /** `create`, `update`, `scale`, `remove`; `finish` where it is wanted like this already, and is not like this yet. */
  action: string;
  /** In which step of the deployment its turn comes, from 1. */
  step: number;
  /** The version that it has now; absent where it is new. */
  version?: string;
  /** What would be otherwise in its definition. */
  diff?: FieldChange[];
  /** How many instances would be launched. */
  launches: number;
  /** How many of them at once, at most. */
  atOnce: number;
  /** How many of those that run now would end. */
  ends: number;
  /** How many of those that run now would stay. */
  stays: number;
  /** Where those that are launched would go: how many to which node. */
  nodes: Record<string, number>;
  /** What may not be meant. */
  warnings?: string[];
}

/** A field of a definition that would be otherwise. */
export interface FieldChange {
  /** Where it stands, as `/healthChecks(0)/path`. */
  path: string;
  /** What is there now; absent: nothing. */
  before?: unknown;
  /** What would be there; absent: nothing. */
  after?: unknown;
}

/** Answer of `GET /v3/apps/{id}/versions`. */
export interface VersionList2 {
  /** The versions that are kept, newest first. */
  versions: VersionInfo2[];
}

/** A version of an app or pod, and how it came. */
export interface VersionInfo2 {
  /** Its name: when it was accepted. */
  version: string;
  /** Whether it is the one that is wanted now. */
  wanted: boolean;
  /** The image; those of a pod's containers, with commas between them. */
  image: string;
  /** What that stood for when the version was accepted, where a registry said it; of a pod, with commas between them. */
  digest?: string;
  /** How many instances it asks for. */
  instances: number;
  /** The deployment that brought it; absent where that is not known. */
  deployment?: string;
  /** How that ended for this app: `running`, `succeeded`, `failed`, `superseded`, `rolled-back` or `cancelled`. */
  status?: string;
  /** Who asked. */
  requestedBy: Asker;
  /** Why. */
  comment?: string;
  /** The commit. */
  git?: Commit | null;
  /** The build in a CI. */
  ci?: Build | null;
  /** The release that it brings, such as `/pay/1.4.0`. */
  release?: string;
  /** The environment of the app file that it is for, such as `production`. */
  environment?: string;
}

/** Answer of `GET /v3/apps/{id}/explain`. */
export interface Explanation {
  /** Which app or pod. */
  app: string;
  /** `running`, `deploying`, `waiting`, `delayed`, `suspended`, `degraded`, `crash-looping` or `lost`; of a job also `idle` or `failed`. */
  status: string;
  /** Why, in a few words: `memory`, `exit code 1`, `2 of 3`; absent where there is nothing to say. */
  reason?: string;
  /** Since when. It does not begin anew with each of several failures in a row. */
  since: string;
  /** When the next launch is tried, where that is put off after failures. */
  nextRetryAt?: string;
  /** How many instances failed and had to be replaced since the definition was changed last, or the app restarted. */
  restarts: number;
  /** Whether it waits for a node or for better times: `lost`, `crash-looping`, `delayed` and `waiting` do. */
  waits: boolean;
  /** What runs of it. */
  instances: InstanceCounts;
  /** How many instances it misses. */
  missing: number;
  /** The deployment that changes it now. */
  deployment?: string;
  /** Why it is so, in sentences; empty where all is well. */
  waiting: string[];
  /** Reasons for which nodes decline, in the order in which they are looked at. */
  reasons: DeclinedOfferStep[];
  /** Each node that does not do. */
  nodes: NodeExplanation[];
  /** The node that lacks least; absent where one does, or there is none. */
  closest?: ClosestNode | null;
  /** Changes of the definition with which all that is missing has a place, the smallest first. Each was tried on a copy of the cluster. */
  suggestions?: Suggestion[];
  /** What the instance left behind that failed last; absent if none has. */
  evidence?: Evidence | null;
}

/** Why a node does not do. */
export interface NodeExplanation {
  /** Which node. */
  node: string;
  /** The reason's name. */
  reason: string;
  /** What is missing there. */
  detail: string;
}

/** The node that is nearest to taking one more instance. */
export interface ClosestNode {
  /** Which node. */
  node: string;
  /** All that it lacks, such as `4192 MiB of memory`. */
  lacks: string[];
}

/** Answer of `POST /v3/apps/{id}/rollback`. */
export interface Rollback {
  /** The version whose definition the app has again. */
  to: string;
  /** The new version that has it. */
  version: string;
  /** The deployment that carries it out. */
  deploymentId: string;
  /** The pin. */
  lock?: Lock | null;
  /** For a group: the apps that are rolled back. `to` is then the newest of their versions. */
  apps?: RolledBackApp[];
  /** For a group: the apps that stay as they are because they have no earlier version to return to. */
  kept?: string[];
}

/** An app that the rollback of its group restores. */
export interface RolledBackApp {
  /** The app's id. */
  id: string;
  /** The version whose definition the app has again. */
  to: string;
}

/** Body of `POST /v3/apps/{id}/rollback`. */
export interface RollbackRequest {
  /** The version to go back to; absent: the last one before that had another definition and went well. */
  to?: string;
  /** Whether the app is pinned there; it is unless this is false. */
  pin?: boolean;
  /** Why, for whoever meets the pin. */
  reason?: string;
  /** For how long it is pinned, such as `90m`; absent: until it is unpinned. */
  for?: string;
  /** Where to read more. */
  link?: string;
}

/** Answer of `GET /v3/session`: who asks, and what he may do. */
export interface Session {
  /** Whether a token is needed for more than this. */
  needsToken: boolean;
  /** Who asks; absent where there is no token. */
  name?: string;
  /** What he may do; absent: nothing. */
  role?: string;
  /** With what. */
  scope?: string;
  /** Until when. */
  until?: string;
  /** Whether he has logged in by the identity provider: to end the session ends that. */
  ofLogin?: boolean;
  /** By what people log in, as they call it; absent: by tokens alone. */
  provider?: string;
}

/** Body of `POST /v3/session`. */
export interface SessionRequest {
  /** The token that the browser shall keep. */
  token: string;
}

/** Answer of `POST /v3/login`. */
export interface LoginBegun {
  /** Where the browser goes: it comes back to `/ui/login` with what `POST /v3/login/code` wants. */
  url: string;
}

/** Body of `POST /v3/login/code`: what the provider gave to the browser. */
export interface LoginRequest {
  /** As it stands in the address. */
  code: string;
  /** As it stands in the address. */
  state: string;
}

/** Answer of `POST /v3/login/device`. */
export interface DeviceLogin {
  /** What the person opens, anywhere … */
  url: string;
  /** … and types there. */
  userCode: string;
  /** The same, with the code in it; absent where the provider has none. */
  urlWithCode?: string;
  /** By what the device asks whether it is done. It is for nobody else. */
  deviceCode: string;
  /** From one question to the next. */
  intervalSeconds: number;
  /** So long the person may take. */
  lastsSeconds: number;
}

/** Answer of `POST /v3/login/device/look`: one of the two. */
export interface DeviceAnswer {
  /** The person has yet to say yes: ask again after so long. */
  intervalSeconds?: number;
  /** The person has logged in, and this is the device's token. */
  token?: Token | null;
}

/** By what a user is known, and what he may do. */
export interface Token {
  /** Whose it is. */
  name: string;
  /** What he may do: `viewer`, `deployer`, `operator` or `admin`, each also what those before it may. */
  role: string;
  /** With what: an app, a pod, or a group and everything in it. */
  scope: string;
  /** When it was made. */
  since: string;
  /** By whom. */
  by: string;
  /** When it ends; absent: when somebody revokes it. */
  until?: string;
  /** Whether it is of a login: its owner may have several, and ends them himself. */
  ofLogin?: boolean;
  /** The token itself: told once, to who has it made. */
  token?: string;
}

/** Body of `POST /v3/login/device/look`. */
export interface DeviceRequest {
  /** As it was told. */
  deviceCode: string;
  /** The interval that the device keeps now, as it was told last. */
  intervalSeconds?: number;
}

/** Answer of `GET /v3/audit`. */
export interface Audit {
  /** Who changed something or was not let, the latest last. */
  entries: AuditEntry[];
  /** What may be missing, and where lines were changed by somebody else. */
  problems: string[];
}

/** A request that changed something, or was refused because of who sent it. */
export interface AuditEntry {
  /** When it was answered. */
  at: string;
  /** Who sent it, by his token, or as he called himself where nobody needs one; absent where nobody knows. */
  user?: string;
  /** From where. */
  address: string;
  /** `POST`. */
  method: string;
  /** `/v2/apps`. */
  path: string;
  /** The answer's status: 401 and 403 where it was refused because of who sent it. */
  status: number;
  /** The member that answered, `host:port`. */
  member: string;
  /** So many before it were not written down: strangers', or more than the disk took. */
  leftOut?: number;
}

/** Answer of `GET /v3/tokens`. */
export interface TokenList {
  /** The tokens, by name. */
  tokens: Token[];
}

/** Body of `POST /v3/tokens`. */
export interface TokenRequest {
  /** Whose it is to be: a person, or a program such as `ci`. */
  name: string;
  /** `viewer`, `deployer`, `operator` or `admin`; `viewer` unless it is said. */
  role?: string;
  /** An app, a pod or a group; `/`, which is everything, unless it is said. */
  scope?: string;
  /** For how long it is good, such as `90d`; until it is revoked unless it is said. */
  for?: string;
  /** Whether it takes the place of the one that this name has; that is 409 otherwise. */
  replace?: boolean;
}

/** Answer of `GET /v3/secrets`. */
export interface SecretList {
  /** The secrets, by path. */
  secrets: Secret[];
}

/** A value that apps have and nobody reads. */
export interface Secret {
  /** Its path: apps of its group may have it, and of those in it. */
  path: string;
  /** The newest value's version: when it was set. */
  version: string;
  /** Who has set it. */
  by: string;
  /** Those that have it. */
  users: SecretUser[];
  /** The values that are kept, newest first; where one secret is asked for. */
  versions?: SecretVersion[];
  /** The deployment that gives the new value to its users; where that was asked for. */
  deploymentId?: string;
}

/** An app or a pod that has a secret. */
export interface SecretUser {
  /** Which one. */
  app: string;
  /** The version that it has, where that is not the newest: it gets that when it is deployed or restarted. */
  outdated?: string;
}

/** One value of a secret. */
export interface SecretVersion {
  /** When it was set. */
  version: string;
  /** By whom. */
  by: string;
}

/** Body of `PUT /v3/secrets/{id}`. It is only described: what has a value in clear is not printed. */
export interface SecretRequest {
  /** The value, where it is a text. */
  value: string;
  /** The value in base64; instead of `value`. */
  base64: string;
  /** Whether the apps that have the secret get new instances with the new value; they keep the old one otherwise, until they are deployed or restarted. */
  restart: boolean;
}

/** Answer of `GET /v3/policies`. */
export interface RunPolicyList {
  /** The run policies, by path. */
  policies: RunPolicy[];
}

/** What an admin allows the apps of a group, and of groups in it. What is absent allows everything; those of the groups around it hold as well. */
export interface RunPolicy {
  /** For which group, app or pod; not in a request. */
  path: string;
  /** The registries that images may come from; `docker.io` for those that name none. */
  registries?: string[];
  /** Whether each image must be known by its digest: by its name, or because its registry told it. */
  digests: boolean;
  /** `host`, `bridge`, and Docker's networks by name. */
  networks?: string[];
  /** Docker's options that reach beyond a container, such as `privileged`, `cap-add` or `cap-add=NET_ADMIN`. */
  parameters?: string[];
  /** Whether apps must name a user, and another one than root. */
  noRoot: boolean;
  /** Directories of nodes below which volumes may lie. */
  hostVolumes?: string[];
  /** How much all apps may take together. */
  quota: Quota;
  /** How much they take, of all that there is a quota of or might be; not in a request. */
  used?: Quota | null;
}

/** Amounts, as apps are defined: while they are updated there may be more for a while. */
export interface Quota {
  /** Instances. */
  instances?: number;
  /** Cores. */
  cpus?: Number | null;
  /** Memory, MiB. */
  mem?: Number | null;
  /** Disk, MiB. */
  disk?: Number | null;
  /** Environments of each person there; how many there are in all is not told. */
  environmentsEach?: number;
}

/** Answer of `GET /v3/environments`. */
export interface EnvironmentList {
  /** The environments, by path. */
  environments: Environment[];
}

/** A group that goes with all that is in it, when its time is over or somebody ends it. */
export interface Environment {
  /** The group. */
  path: string;
  /** The group whose apps stand in for those that it does not have. */
  base?: string;
  /** Who has made it. */
  owner: string;
  /** Where to read more, such as a pull request. */
  link?: string;
  /** Since when it is there. */
  since: string;
  /** Until when; absent: until somebody ends it. */
  until?: string;
  /** Whether its time is over, and what is left of it is on its way out. */
  ending: boolean;
  /** Whether all of its apps were put to sleep: they run nothing, and keep their data. */
  asleep: boolean;
  /** When that happens by itself, unless somebody changes something in it before; absent: it does not. */
  sleepsAt?: string;
  /** Its apps and pods, by id. */
  apps: EnvironmentApp[];
}

/** An app of an environment, and where it is found. */
export interface EnvironmentApp {
  /** Its id. */
  id: string;
  /** How it is, in one word. */
  status: string;
  /** Its image. */
  image?: string;
  /** Its names in Consul. */
  services: string[];
  /** Where its instances are that run: host and first port of each. */
  addresses: string[];
}

/** Body of `PUT /v3/environments/{id}`. What is not said of one that is there stays as it is. */
export interface EnvironmentRequest {
  /** The group whose apps are copied, and stand in for those that are not. */
  base?: string;
  /** For how long from now on, such as `72h`, 90 days at most; a new one is there until somebody ends it unless it is said. */
  ttl?: string;
  /** Its apps are put to sleep when nobody has changed anything in it for so long, such as `8h`; `0s`: never, like a new one of which it is not said. */
  sleepAfter?: string;
  /** Put all of its apps to sleep, or wake those that sleep, as many instances of each as before. Not together with `apps`. */
  asleep?: boolean;
  /** Where to read more, such as a pull request. */
  link?: string;
  /** Whether all apps of the base are copied, and not only those that are named. */
  full?: boolean;
  /** Whether deployments that hold one of the apps are superseded; it is 409 otherwise. */
  force?: boolean;
  /** Run the copies' release commands even if they could migrate a database of the base; such a request is 422 otherwise. */
  allowBaseMigration?: boolean;
  /** Copy the apps without their release commands. Takes precedence over `allowBaseMigration`. */
  skipRelease?: boolean;
  /** The apps that are copied, by their ids in the base, such as `pay/api`. Those that are there already and are not named stay as they are. */
  apps?: Record<string, CopyRequest>;
}

/** In what a copy is to differ from its original. */
export interface CopyRequest {
  /** Another image. */
  image?: string;
  /** How many instances; one unless it is said. */
  instances?: number;
  /** Further variables, or others. */
  env?: Record<string, string>;
  /** The snapshot with which its volumes begin, such as `/staging-db@latest`. */
  data?: string;
}

/** Answer of `GET /v3/perf`. */
export interface PerfReportList {
  /** The reports, the newest first. */
  reports: PerfReport[];
}

/** What a comparison of a build with the one before has shown. */
export interface PerfReport {
  /** The app. */
  app: string;
  /** When it was told. */
  at: string;
  /** Who asked. */
  requestedBy: Asker;
  /** Why. */
  comment?: string;
  /** The commit. */
  git?: Commit | null;
  /** The build in a CI. */
  ci?: Build | null;
  /** The release that it brings, such as `/pay/1.4.0`. */
  release?: string;
  /** The environment of the app file that it is for, such as `production`. */
  environment?: string;
  /** `pass`, `warn`, `fail`, or `inconclusive`. */
  verdict: string;
  /** From how many blocks of runs. */
  blocks: number;
  /** The commit that it was compared with; absent where nobody knows it. */
  parentSha?: string;
  /** Each metric. */
  metrics: PerfMetric[];
}

/** What was found of one metric. */
export interface PerfMetric {
  /** Its name, such as `latency-p95`. */
  name: string;
  /** What it is counted in. */
  unit: string;
  /** The median of the build before; absent where there is none. */
  parent?: Number | null;
  /** The median of the one that was judged. */
  child?: Number | null;
  /** The second over the first. */
  ratio?: Number | null;
  /** Where the interval begins in which that lies with 95 %. */
  low?: Number | null;
  /** Where it ends. */
  high?: Number | null;
  /** The ratios from which it warns and fails: below 1 where more is better. */
  limits?: Number[];
  /** What came of it, as of the whole. */
  verdict: string;
  /** Why no more can be said. */
  why?: string;
}

/** Body of `POST /v3/perf/{id}`. */
export interface PerfReportRequest {
  /** What was found. */
  content: PerfContent;
  /** Who asked. */
  requestedBy: Asker;
  /** Why. */
  comment?: string;
  /** The commit. */
  git?: Commit | null;
  /** The build in a CI. */
  ci?: Build | null;
  /** The release that it brings, such as `/pay/1.4.0`. */
  release?: string;
  /** The environment of the app file that it is for, such as `production`. */
  environment?: string;
}

/** What was found by a comparison. */
export interface PerfContent {
  /** `pass`, `warn`, `fail`, or `inconclusive`. */
  verdict: string;
  /** From how many blocks of runs. */
  blocks: number;
  /** The commit that it was compared with; absent where nobody knows it. */
  parentSha?: string;
  /** Each metric. */
  metrics: PerfMetric[];
}

/** Answer of `GET /v3/data`. */
export interface DataList {
  /** The snapshots, the newest first. */
  snapshots: DataSnapshot[];
  /** Nodes whose stores could not be looked at, and why. */
  unreachable?: SilentStore[];
}

/** Data of an app, as they were at one moment. */
export interface DataSnapshot {
  /** Its name and its time, such as `/staging-db@2026-12-24T13:05:00.000Z`. */
  id: string;
  /** Its name: apps in the same group as it, at any depth, can begin with it. */
  name: string;
  /** When it was taken. */
  taken: string;
  /** Whose data they are. */
  app: string;
  /** The paths in the container of the volumes that they were in; none: the app's dump command wrote them. */
  volumes?: string[];
  /** MiB of data. */
  size: Number;
  /** MiB that they take in the store. */
  keptSize: Number;
  /** `kept`, `making`, `failed`, or `broken`: it was kept, and lacks a part. */
  status: string;
  /** Why nothing can begin with it. */
  reason?: string;
  /** The nodes whose store has it: apps can begin with it there. */
  nodes: string[];
}

/** A node whose store could not be looked at. */
export interface SilentStore {
  /** The node. */
  node: string;
  /** Why not. */
  reason: string;
}

/** Body of `POST /v3/data`. */
export interface DataRequest {
  /** The app whose data are taken. */
  app: string;
  /** What the snapshot is called; as the app, unless it is said. */
  name?: string;
  /** Which instance's, where several have data of their own. */
  instance?: string;
  /** So many of this name are kept, from 1 to 1000; older ones are removed. 5 unless it is said. */
  keep?: number;
}

/** The latest import of an app. */
export interface Import {
  /** Its id. */
  id: string;
  /** The app. */
  app: string;
  /** The snapshot that it loads. Absent if the app gets empty volumes. */
  snapshot?: string;
  /** `running`, `succeeded`, `failed` or `cancelled`. */
  status: string;
  /** What a running import is doing. */
  progress?: string;
  /** Whether the import waits because the app is stopped, or is a job that is not running. */
  waitsForStart?: boolean;
  /** Why it failed. */
  error?: string;
  /** When it started. */
  startedAt: string;
  /** The volumes that the app used before. */
  previousVolumes: string[];
}

/** Body of `POST /v3/imports/{id}`. Set exactly one field. */
export interface ImportRequest {
  /** The snapshot to load: `/staging-db` for the latest, or `/staging-db@2026-12-24T13:05:00.000Z`. */
  snapshot?: string;
  /** Load the snapshot that was last imported, or else the one that the app's definition names. */
  reset?: boolean;
  /** Give the app empty volumes. */
  empty?: boolean;
}

/** Response of `GET /v3/volumes`. */
export interface VolumeList {
  /** The volumes, sorted by app and then by age. */
  volumes: StoredVolume[];
  /** How long the volumes of a removed app are retained. If it is 0, they are destroyed with the app. */
  retentionSeconds: number;
}

/** The persistent data of one instance. */
export interface StoredVolume {
  /** Its id. */
  id: string;
  /** The app that it belongs or belonged to. */
  app: string;
  /** The node that stores it. */
  node: string;
  /** Where it is mounted in the container. */
  paths: string[];
  /** Its declared size in MiB. */
  size: Number;
  /** `in-use`, `unused`, `importing`, `fallback`, `retained` or `destroying`. */
  status: string;
  /** The instance that holds it, which may be stopping. */
  instance?: string;
  /** Whether that instance is running and passes its health checks. */
  healthy?: boolean;
  /** Why it is retained: `app-removed`, `replaced` or `import-failed`. */
  reason?: string;
  /** When it was retained. */
  retainedAt?: string;
  /** When it is destroyed, unless it is restored before. */
  expiresAt?: string;
}

/** Response of `POST /v3/volumes/restore`. */
export interface VolumeRestore {
  /** The app that has the volumes now. */
  app: string;
  /** The restored volumes. */
  volumes: string[];
  /** The volumes that they replaced, which are now retained. */
  replaced: string[];
  /** The deployment that re-creates the app, if it had been removed. */
  deploymentId?: string;
}

/** Body of `POST /v3/volumes/restore`. */
export interface VolumeRestoreRequest {
  /** The ids of retained or unused volumes. */
  volumes: string[];
  /** The app that gets them. The default is the app that they belonged to. */
  app?: string;
  /** The app's current volumes that they replace. Needed only if there is more than one possibility. */
  replace?: string[];
}

/** Answer of `GET /v3/releases`. */
export interface ReleaseList {
  /** The releases, the newest first, without their contents. */
  releases: Release[];
}

/** What a build made, under a name. */
export interface Release {
  /** The group that the app file names as its project. */
  project: string;
  /** Its name, such as `1.4.0`. */
  name: string;
  /** When it was made. */
  at: string;
  /** When its commit was made. */
  committedAt?: string;
  /** Who asked. */
  requestedBy: Asker;
  /** Why. */
  comment?: string;
  /** The commit. */
  git?: Commit | null;
  /** The build in a CI. */
  ci?: Build | null;
  /** The release that it brings, such as `/pay/1.4.0`. */
  release?: string;
  /** The environment of the app file that it is for, such as `production`. */
  environment?: string;
  /** What is in it; absent in lists. */
  content?: ReleaseContent | null;
}

/** What is in a release. */
export interface ReleaseContent {
  /** What has changed since the one before, in Markdown. */
  notes: string;
  /** The app file, as it was. */
  file: string;
  /** The image of each app, by its name in the file: with its digest, where that is known. */
  images: Record<string, string>;
}

/** Body of `PUT /v3/releases/{id}`, whose last part is the release's name. */
export interface ReleaseRequest {
  /** What is in it. */
  content: ReleaseContent;
  /** When its commit was made. */
  committedAt?: string;
  /** The commit, as in `POST /v3/deploy`. */
  git?: Commit | null;
  /** The build, as in `POST /v3/deploy`. */
  ci?: Build | null;
}

/** Answer of `GET /v3/flow`: how long changes take until customers have them. */
export interface Flow {
  /** So many days are looked at; fewer where less is remembered. */
  days: number;
  /** Which deployments count: those to this environment; absent: all. */
  to?: string;
  /** How many deployments ended. */
  deployments: number;
  /** How many of them a day. */
  deploymentsPerDay: Number;
  /** How many of them failed, or were rolled back. */
  failed: number;
  /** From the end of one that failed to the next one of the same app that did not: the median, seconds. */
  restoredSeconds?: number;
  /** From the commit, or the making of a release, to its last instance in place: the median, seconds. */
  medianSeconds?: number;
  /** The same of the slowest tenth. */
  p90Seconds?: number;
  /** Each release that has arrived, the newest first. */
  releases: ReleaseFlow[];
}

/** How a release came to an environment. */
export interface ReleaseFlow {
  /** Its project and its name: `/pay/1.4.0`. */
  release: string;
  /** The environment. */
  to?: string;
  /** The deployment that brought it. */
  deployment: string;
  /** When it had arrived. */
  at: string;
  /** How long it took in all. */
  seconds: number;
  /** Where that time went, in order. */
  stages: Stage[];
  /** The stage that took longest. */
  slowest: string;
}

/** A part of the way. */
export interface Stage {
  /** `build`: from the commit to the release. `tests`: until somebody wanted it here. `lock`: behind what others held. `place`: until nodes were found. `start`: images and containers. `health`: until instances were healthy and ready. `rest`: one after the other, and what they depend on. */
  name: string;
  /** How long it took. */
  seconds: number;
}

/** Answer of `GET /v3/locks`. */
export interface LockList {
  /** The locks and pins, oldest first. */
  locks: Lock[];
}

/** Body of `POST /v3/locks`. */
export interface LockRequest {
  /** An app, a pod or a group. */
  path: string;
  /** `manual`, the default, or `pin`. */
  kind?: string;
  /** Why. Needed for a new manual lock. */
  reason?: string;
  /** For how long, such as `90m`: 2 hours unless it is said, a week at most; a pin holds until it is ended. */
  for?: string;
  /** Where to read more, such as an issue or a build. */
  link?: string;
}

/** A line that a container wrote: one of `GET /v3/logs`. */
export interface LoggedLine {
  /** When the engine read it: RFC 3339, UTC, nine decimals. */
  time: string;
  /** Its app or pod. */
  app: string;
  /** Its instance, as a task's id. */
  instance: string;
  /** The pod's container. */
  container?: string;
  /** Its node. */
  node: string;
  /** `stdout` or `stderr`. */
  stream: string;
  /** The line, without its end. */
  text: string;
  /** With `exact=true`: a chunk of a job's output in Base64, in place of `text`. */
  data?: string;
  /** With `exact=true`: whether this is the instance's last chunk. */
  last?: boolean;
}

/** The data of an event of `GET /v3/logs`. */
export interface LogLines {
  /** Lines, in the order of time. */
  lines: LoggedLine[];
  /** What is missing. */
  notices?: LogNotice[];
}

/** What is said about lines that are missing. */
export interface LogNotice {
  /** For people. */
  message: string;
  /** Whose lines were left out. */
  instance?: string;
  /** The node that did not answer, or not to the end. */
  node?: string;
  /** How many lines were left out, where that is known. */
  lines?: number;
}

/** Answer of `GET /v3/stats`. */
export interface Usage {
  /** From one value to the next, seconds. */
  step: number;
  /** What all instances that were asked for used together. */
  total: Used[];
  /** Those that run, then those that ended last: at most 50 where values of some time are told. */
  instances: InstanceUsage[];
  /** How many more there are; they are in `total`. */
  leftOut: number;
  /** What is missing. */
  notices?: UsageNotice[];
}

/** What was used from a moment on until the next one. What is not known is absent. */
export interface Used {
  /** The moment. */
  time: string;
  /** Of all together: how many instances were measured. */
  instances?: number;
  /** Of all together: how many ended without being told to. */
  failures?: number;
  /** Of all together: cores that they ask for. */
  cpusAsked?: Number | null;
  /** Of all together: memory that they may have. */
  memoryLimitBytes?: number;
  /** Cores that were used. */
  cpus?: Number | null;
  /** Part of the time, up to 1, in which something was ready to run and had no core; of all together, the largest. */
  waiting?: Number | null;
  /** The most memory that could not be taken back without harm. */
  memoryBytes?: number;
  /** Processes that the kernel ended for want of memory. */
  oomKills?: number;
  /** What came over the instance's own network. */
  receivedBytesPerSecond?: number;
  /** What went over it. */
  sentBytesPerSecond?: number;
  /** What was read from disks. */
  readBytesPerSecond?: number;
  /** What was written to disks. */
  writtenBytesPerSecond?: number;
}

/** What one instance used. */
export interface InstanceUsage {
  /** Its name, as a task's id. */
  instance: string;
  /** Its app or pod. */
  app: string;
  /** Its node. */
  node: string;
  /** Its number among those of its app on the node, as Prometheus knows it; whoever takes its place there gets it. */
  slot?: number;
  /** Cores that it asks for. */
  cpusAsked: Number;
  /** Memory that it may have; absent where that is as much as there is, or is not known. */
  memoryLimitBytes?: number;
  /** When it was found to have ended. */
  endedAt?: string;
  /** It ended without being told to. */
  failed: boolean;
  /** What of it cannot be measured, and why. */
  missing?: string[];
  /** What was measured, in the order of time; nothing stands for a time at which nothing was. */
  values: Used[];
}

/** What is said about measurements that are missing. */
export interface UsageNotice {
  /** For people. */
  message: string;
  /** The node that did not answer, or not to the end. */
  node: string;
}

/** Body of every answer with a status from 400 on (RAML `Error`). */
export interface ErrorBody {
  /** What is wrong. */
  message: string;
  /** Where, and more. */
  details?: Details | null;
  /** The deployments that hold an app, for a 409. */
  deployments?: LockingDeployment[];
}

/** Marathon has two forms of details. */
export type Details = string | ErrorDetail[];

/** What is wrong at one place (RAML `ErrorDetail`). */
export interface ErrorDetail {
  /** Where, as `/container/portMappings(0)/hostPort`; `/` for the whole. */
  path: string;
  /** What. */
  errors: string[];
}

/** An app's definition. Fields that are not given have their defaults; the older dialect of Marathon, with `ports`, `uris` and `container.docker.network`, is read as well. */
export interface AppDefinition {
  /** Its absolute path. At most 4096 bytes. */
  id: string;
  /** Resource roles; only ever `*`. At most 64 items. */
  acceptedResourceRoles?: string[];
  /** Arguments for the image's entrypoint. At most 1024 items. */
  args?: string[];
  /** Each further launch delay is so many times the last. */
  backoffFactor?: number;
  /** The first launch delay after a failure. */
  backoffSeconds?: number;
  /** Command line for `/bin/sh -c`. At most 131072 bytes. */
  cmd?: string;
  /** `[field, operator]` or `[field, operator, value]`. At most 64 items. */
  constraints?: string[][];
  /** What is started. */
  container?: {
    /** `DOCKER`, or `MESOS` where the user said so: Docker runs it all the same. At most 4096 bytes. */
    type?: string;
    /** The image and its options. */
    docker?: {
      /** Image reference. At most 4096 bytes. */
      image?: string;
      /** Pull before every start. */
      forcePullImage?: boolean;
      /** Whether it has all rights of the node's root, where the node's operator allows it. */
      privileged?: boolean;
      /** Extra options for Docker. At most 256 items. */
      parameters?: {
        /** The option's name, without dashes. At most 4096 bytes. */
        key?: string;
        /** Its value. At most 131072 bytes. */
        value?: string;
      }[];
      /** What its registry is shown. */
      pullConfig?: {
        /** One of the app's secrets, by the name in `secrets`: a `config.json` of Docker's. At most 4096 bytes. */
        secret?: string;
      };
    };
    /** Ports of apps on a network of containers; absent on the host network. At most 1024 items. */
    portMappings?: {
      /** The port inside; 0: the same as the host port. */
      containerPort?: number;
      /** The host port; 0: any of the node's range. */
      hostPort?: number;
      /** Labels. At most 1024 entries. */
      labels?: Record<string, string>;
      /** Name. At most 4096 bytes. */
      name?: string;
      /** `tcp`, `udp` or `udp,tcp`. At most 4096 bytes. */
      protocol?: string;
      /** Number for load balancers. */
      servicePort?: number;
    }[];
    /** What is mounted. At most 256 items. */
    volumes?: {
      /** Path inside. At most 4096 bytes. */
      containerPath?: string;
      /** A volume of a Docker driver. */
      external?: {
        /** The driver's name for it. At most 4096 bytes. */
        name?: string;
        /** For the driver; `dvdi/driver` names it. At most 1024 entries. */
        options?: Record<string, string>;
        /** Always `dvdi`. At most 4096 bytes. */
        provider?: string;
        /** Whether several apps may mount it. */
        shared?: boolean;
        /** MiB, where it was given. */
        size?: number;
      };
      /** A directory of the node: its path there. At most 4096 bytes. */
      hostPath?: string;
      /** `RW` or `RO`; absent for a secret. At most 4096 bytes. */
      mode?: string;
      /** A directory that is kept on the node. */
      persistent?: {
        /** MiB. */
        size?: number;
        /** Always `root`. At most 4096 bytes. */
        type?: string;
      };
      /** A file with this one of the app's `secrets`. At most 4096 bytes. */
      secret?: string;
    }[];
  };
  /** Cores, to a thousandth. */
  cpus?: number;
  /** Apps and groups that a deployment brings to their new version first. At most 256 items. */
  dependencies?: string[];
  /** MiB of disk. */
  disk?: number;
  /** Environment. */
  env?: Record<string, string | {
    /** Which of `secrets`. */
    secret?: string;
  }>;
  /** Always empty. At most 4096 bytes. */
  executor?: string;
  /** Files that are there before the process starts. At most 256 items. */
  fetch?: {
    /** Keep it on the node for the next instance. */
    cache?: boolean;
    /** Path inside the sandbox. At most 4096 bytes. */
    destPath?: string;
    /** Make it executable. */
    executable?: boolean;
    /** Unpack it. */
    extract?: boolean;
    /** Where from. At most 4096 bytes. */
    uri?: string;
  }[];
  /** Always 0. */
  gpus?: number;
  /** Health checks. At most 64 items. */
  healthChecks?: {
    /** The command, for `COMMAND`. */
    command?: {
      /** For `/bin/sh -c`. At most 131072 bytes. */
      value?: string;
    };
    /** From the start to the first probe, seconds. */
    delaySeconds?: number;
    /** So long after the start failures do not count. */
    gracePeriodSeconds?: number;
    /** Whether answers 100–199 give no result; HTTP only. */
    ignoreHttp1xx?: boolean;
    /** From one probe to the next. */
    intervalSeconds?: number;
    /** `IPv4` or `IPv6`, for probes over the network. At most 4096 bytes. */
    ipProtocol?: string;
    /** So many failures in a row end the instance; 0: never. */
    maxConsecutiveFailures?: number;
    /** Path, for HTTP kinds. At most 4096 bytes. */
    path?: string;
    /** Port number. */
    port?: number;
    /** Position among the app's ports. */
    portIndex?: number;
    /** `HTTP`, `HTTPS`, `TCP`, `COMMAND`, `MESOS_HTTP`, `MESOS_HTTPS` or `MESOS_TCP`. At most 4096 bytes. */
    protocol?: string;
    /** A probe that takes longer has failed. */
    timeoutSeconds?: number;
  }[];
  /** How many instances shall run. */
  instances?: number;
  /** `YOUNGEST_FIRST` or `OLDEST_FIRST`. At most 4096 bytes. */
  killSelection?: string;
  /** Labels. At most 1024 entries. */
  labels?: Record<string, string>;
  /** No launch delay is longer. */
  maxLaunchDelaySeconds?: number;
  /** MiB of memory. */
  mem?: number;
  /** How instances are attached. At most 64 items. */
  networks?: {
    /** Labels, of a named network. At most 1024 entries. */
    labels?: Record<string, string>;
    /** `host`, `container/bridge` or `container`. At most 4096 bytes. */
    mode?: string;
    /** Its name, in mode `container`. At most 4096 bytes. */
    name?: string;
  }[];
  /** Ports of apps on the host network; absent for others. At most 1024 items. */
  portDefinitions?: {
    /** Labels. At most 1024 entries. */
    labels?: Record<string, string>;
    /** Name. At most 4096 bytes. */
    name?: string;
    /** Service port, and host port where ports are required. */
    port?: number;
    /** `tcp`, `udp` or `udp,tcp`. At most 4096 bytes. */
    protocol?: string;
  }[];
  /** How a new instance is asked whether it may take an old one's place. At most 64 items. */
  readinessChecks?: {
    /** The answers that mean ready. At most 64 items. */
    httpStatusCodesForReady?: number[];
    /** From one probe to the next. */
    intervalSeconds?: number;
    /** Its name. At most 4096 bytes. */
    name?: string;
    /** Path and query. At most 4096 bytes. */
    path?: string;
    /** The name of the app's port that is asked. At most 4096 bytes. */
    portName?: string;
    /** Whether the last answer is kept to be shown. */
    preserveLastResponse?: boolean;
    /** `HTTP` or `HTTPS`. At most 4096 bytes. */
    protocol?: string;
    /** A probe that takes longer has no answer. */
    timeoutSeconds?: number;
  }[];
  /** Whether port definitions name host ports. */
  requirePorts?: boolean;
  /** What an app with persistent volumes says of lost nodes; kept, and without effect. */
  residency?: {
    /** Seconds. */
    relaunchEscalationTimeoutSeconds?: number;
    /** `WAIT_FOREVER` or `RELAUNCH_AFTER_TIMEOUT`. At most 4096 bytes. */
    taskLostBehavior?: string;
  };
  /** Always `*`. At most 4096 bytes. */
  role?: string;
  /** The secrets that it has, by the names that `env` and volumes know them by. */
  secrets?: Record<string, {
    /** Its path. */
    source?: string;
  }>;
  /** From the polite to the hard stop signal. */
  taskKillGracePeriodSeconds?: number;
  /** Whether the process has a terminal; absent unless it has. */
  tty?: boolean;
  /** What happens to instances of a lost node. */
  unreachableStrategy?: string | {
    /** From the loss to forgetting. */
    expungeAfterSeconds?: number;
    /** From the loss to the replacement. */
    inactiveAfterSeconds?: number;
  };
  /** Limits of a rolling update. */
  upgradeStrategy?: {
    /** By this part the instances may be exceeded. */
    maximumOverCapacity?: number;
    /** This part of the instances stays healthy. */
    minimumHealthCapacity?: number;
  };
  /** User of the container's process. At most 4096 bytes. */
  user?: string;
  /** When this definition was accepted: its name. At most 4096 bytes. */
  version?: string;
}

/** An app's definition. Fields that are not given have their defaults; the older dialect of Marathon, with `ports`, `uris` and `container.docker.network`, is read as well. */
export interface AppUpdate {
  /** Its absolute path. At most 4096 bytes. */
  id?: string;
  /** Resource roles; only ever `*`. At most 64 items. */
  acceptedResourceRoles?: string[];
  /** Arguments for the image's entrypoint. At most 1024 items. */
  args?: string[];
  /** Each further launch delay is so many times the last. */
  backoffFactor?: number;
  /** The first launch delay after a failure. */
  backoffSeconds?: number;
  /** Command line for `/bin/sh -c`. At most 131072 bytes. */
  cmd?: string;
  /** `[field, operator]` or `[field, operator, value]`. At most 64 items. */
  constraints?: string[][];
  /** What is started. */
  container?: {
    /** `DOCKER`, or `MESOS` where the user said so: Docker runs it all the same. At most 4096 bytes. */
    type?: string;
    /** The image and its options. */
    docker?: {
      /** Image reference. At most 4096 bytes. */
      image?: string;
      /** Pull before every start. */
      forcePullImage?: boolean;
      /** Whether it has all rights of the node's root, where the node's operator allows it. */
      privileged?: boolean;
      /** Extra options for Docker. At most 256 items. */
      parameters?: {
        /** The option's name, without dashes. At most 4096 bytes. */
        key?: string;
        /** Its value. At most 131072 bytes. */
        value?: string;
      }[];
      /** What its registry is shown. */
      pullConfig?: {
        /** One of the app's secrets, by the name in `secrets`: a `config.json` of Docker's. At most 4096 bytes. */
        secret?: string;
      };
    };
    /** Ports of apps on a network of containers; absent on the host network. At most 1024 items. */
    portMappings?: {
      /** The port inside; 0: the same as the host port. */
      containerPort?: number;
      /** The host port; 0: any of the node's range. */
      hostPort?: number;
      /** Labels. At most 1024 entries. */
      labels?: Record<string, string>;
      /** Name. At most 4096 bytes. */
      name?: string;
      /** `tcp`, `udp` or `udp,tcp`. At most 4096 bytes. */
      protocol?: string;
      /** Number for load balancers. */
      servicePort?: number;
    }[];
    /** What is mounted. At most 256 items. */
    volumes?: {
      /** Path inside. At most 4096 bytes. */
      containerPath?: string;
      /** A volume of a Docker driver. */
      external?: {
        /** The driver's name for it. At most 4096 bytes. */
        name?: string;
        /** For the driver; `dvdi/driver` names it. At most 1024 entries. */
        options?: Record<string, string>;
        /** Always `dvdi`. At most 4096 bytes. */
        provider?: string;
        /** Whether several apps may mount it. */
        shared?: boolean;
        /** MiB, where it was given. */
        size?: number;
      };
      /** A directory of the node: its path there. At most 4096 bytes. */
      hostPath?: string;
      /** `RW` or `RO`; absent for a secret. At most 4096 bytes. */
      mode?: string;
      /** A directory that is kept on the node. */
      persistent?: {
        /** MiB. */
        size?: number;
        /** Always `root`. At most 4096 bytes. */
        type?: string;
      };
      /** A file with this one of the app's `secrets`. At most 4096 bytes. */
      secret?: string;
    }[];
  };
  /** Cores, to a thousandth. */
  cpus?: number;
  /** Apps and groups that a deployment brings to their new version first. At most 256 items. */
  dependencies?: string[];
  /** MiB of disk. */
  disk?: number;
  /** Environment. */
  env?: Record<string, string | {
    /** Which of `secrets`. */
    secret?: string;
  }>;
  /** Always empty. At most 4096 bytes. */
  executor?: string;
  /** Files that are there before the process starts. At most 256 items. */
  fetch?: {
    /** Keep it on the node for the next instance. */
    cache?: boolean;
    /** Path inside the sandbox. At most 4096 bytes. */
    destPath?: string;
    /** Make it executable. */
    executable?: boolean;
    /** Unpack it. */
    extract?: boolean;
    /** Where from. At most 4096 bytes. */
    uri?: string;
  }[];
  /** Always 0. */
  gpus?: number;
  /** Health checks. At most 64 items. */
  healthChecks?: {
    /** The command, for `COMMAND`. */
    command?: {
      /** For `/bin/sh -c`. At most 131072 bytes. */
      value?: string;
    };
    /** From the start to the first probe, seconds. */
    delaySeconds?: number;
    /** So long after the start failures do not count. */
    gracePeriodSeconds?: number;
    /** Whether answers 100–199 give no result; HTTP only. */
    ignoreHttp1xx?: boolean;
    /** From one probe to the next. */
    intervalSeconds?: number;
    /** `IPv4` or `IPv6`, for probes over the network. At most 4096 bytes. */
    ipProtocol?: string;
    /** So many failures in a row end the instance; 0: never. */
    maxConsecutiveFailures?: number;
    /** Path, for HTTP kinds. At most 4096 bytes. */
    path?: string;
    /** Port number. */
    port?: number;
    /** Position among the app's ports. */
    portIndex?: number;
    /** `HTTP`, `HTTPS`, `TCP`, `COMMAND`, `MESOS_HTTP`, `MESOS_HTTPS` or `MESOS_TCP`. At most 4096 bytes. */
    protocol?: string;
    /** A probe that takes longer has failed. */
    timeoutSeconds?: number;
  }[];
  /** How many instances shall run. */
  instances?: number;
  /** `YOUNGEST_FIRST` or `OLDEST_FIRST`. At most 4096 bytes. */
  killSelection?: string;
  /** Labels. At most 1024 entries. */
  labels?: Record<string, string>;
  /** No launch delay is longer. */
  maxLaunchDelaySeconds?: number;
  /** MiB of memory. */
  mem?: number;
  /** How instances are attached. At most 64 items. */
  networks?: {
    /** Labels, of a named network. At most 1024 entries. */
    labels?: Record<string, string>;
    /** `host`, `container/bridge` or `container`. At most 4096 bytes. */
    mode?: string;
    /** Its name, in mode `container`. At most 4096 bytes. */
    name?: string;
  }[];
  /** Ports of apps on the host network; absent for others. At most 1024 items. */
  portDefinitions?: {
    /** Labels. At most 1024 entries. */
    labels?: Record<string, string>;
    /** Name. At most 4096 bytes. */
    name?: string;
    /** Service port, and host port where ports are required. */
    port?: number;
    /** `tcp`, `udp` or `udp,tcp`. At most 4096 bytes. */
    protocol?: string;
  }[];
  /** How a new instance is asked whether it may take an old one's place. At most 64 items. */
  readinessChecks?: {
    /** The answers that mean ready. At most 64 items. */
    httpStatusCodesForReady?: number[];
    /** From one probe to the next. */
    intervalSeconds?: number;
    /** Its name. At most 4096 bytes. */
    name?: string;
    /** Path and query. At most 4096 bytes. */
    path?: string;
    /** The name of the app's port that is asked. At most 4096 bytes. */
    portName?: string;
    /** Whether the last answer is kept to be shown. */
    preserveLastResponse?: boolean;
    /** `HTTP` or `HTTPS`. At most 4096 bytes. */
    protocol?: string;
    /** A probe that takes longer has no answer. */
    timeoutSeconds?: number;
  }[];
  /** Whether port definitions name host ports. */
  requirePorts?: boolean;
  /** What an app with persistent volumes says of lost nodes; kept, and without effect. */
  residency?: {
    /** Seconds. */
    relaunchEscalationTimeoutSeconds?: number;
    /** `WAIT_FOREVER` or `RELAUNCH_AFTER_TIMEOUT`. At most 4096 bytes. */
    taskLostBehavior?: string;
  };
  /** Always `*`. At most 4096 bytes. */
  role?: string;
  /** The secrets that it has, by the names that `env` and volumes know them by. */
  secrets?: Record<string, {
    /** Its path. */
    source?: string;
  }>;
  /** From the polite to the hard stop signal. */
  taskKillGracePeriodSeconds?: number;
  /** Whether the process has a terminal; absent unless it has. */
  tty?: boolean;
  /** What happens to instances of a lost node. */
  unreachableStrategy?: string | {
    /** From the loss to forgetting. */
    expungeAfterSeconds?: number;
    /** From the loss to the replacement. */
    inactiveAfterSeconds?: number;
  };
  /** Limits of a rolling update. */
  upgradeStrategy?: {
    /** By this part the instances may be exceeded. */
    maximumOverCapacity?: number;
    /** This part of the instances stays healthy. */
    minimumHealthCapacity?: number;
  };
  /** User of the container's process. At most 4096 bytes. */
  user?: string;
  /** When this definition was accepted: its name. At most 4096 bytes. */
  version?: string;
}

export interface GroupUpdate {
  /** At most 4096 bytes. */
  id?: string;
  /** At most 10000 items. */
  apps?: AppDefinition[];
  /** At most 1024 items. */
  groups?: GroupUpdate[];
  /** At most 256 items. */
  dependencies?: string[];
  scaleBy?: number;
  /** At most 4096 bytes. */
  version?: string;
}

/** A pod's definition, as printed: all defaults filled in (RAML `Pod`). */
export interface PodDefinition {
  /** Its absolute path. At most 4096 bytes. */
  id: string;
  /** Labels. At most 1024 entries. */
  labels?: Record<string, string>;
  /** When this definition was accepted: its name. At most 4096 bytes. */
  version?: string;
  /** User of the containers' processes that name none. At most 4096 bytes. */
  user?: string;
  /** Environment of all containers. */
  environment?: Record<string, string | {
    /** Which of `secrets`. */
    secret?: string;
  }>;
  /** The secrets that it has, by the names that environments and volumes know them by. */
  secrets?: Record<string, {
    /** Its path. */
    source?: string;
  }>;
  /** The containers. At most 64 items. */
  containers: {
    /** Its name, unique in the pod. At most 4096 bytes. */
    name?: string;
    /** What is run; the image's own command if absent. */
    exec?: {
      /** The command. */
      command?: {
        /** The command line. */
        shell?: string;
      } | {
        /** The words. */
        argv?: string[];
      };
      /** Whether the first word of an `argv` takes the place of the image's entrypoint. */
      overrideEntrypoint?: boolean;
    };
    /** What it takes of its node. */
    resources?: {
      /** Cores, to a thousandth. */
      cpus?: number;
      /** MiB of memory. */
      mem?: number;
      /** MiB of disk. */
      disk?: number;
      /** Always 0. */
      gpus?: number;
    };
    /** Its ports. At most 64 items. */
    endpoints?: {
      /** Its name, unique in the pod. At most 4096 bytes. */
      name?: string;
      /** The port inside; absent on the host network. */
      containerPort?: number;
      /** The host port; 0: any of the node's range; absent: none. */
      hostPort?: number;
      /** `tcp`, `udp` or both. At most 64 items. */
      protocol?: string[];
      /** Labels. At most 1024 entries. */
      labels?: Record<string, string>;
    }[];
    /** Its image; the cluster's image for commands if absent. */
    image?: {
      /** Always `DOCKER`. At most 4096 bytes. */
      kind?: string;
      /** Image reference. At most 4096 bytes. */
      id?: string;
      /** Pull before every start. */
      forcePull?: boolean;
    };
    /** Environment; wins over the pod's. */
    environment?: Record<string, string | {
      /** Which of `secrets`. */
      secret?: string;
    }>;
    /** User of its process. At most 4096 bytes. */
    user?: string;
    /** Its health check. */
    healthCheck?: {
      /** By HTTP. */
      http?: {
        /** Which of the container's endpoints. At most 4096 bytes. */
        endpoint?: string;
        /** Path and query. At most 4096 bytes. */
        path?: string;
        /** `HTTP` or `HTTPS`. At most 4096 bytes. */
        scheme?: string;
      };
      /** By a connection. */
      tcp?: {
        /** Which of the container's endpoints. At most 4096 bytes. */
        endpoint?: string;
      };
      /** By a command in the container. */
      exec?: {
        /** The command. */
        command?: {
          /** The command line. */
          shell?: string;
        } | {
          /** The words. */
          argv?: string[];
        };
      };
      /** So long after the start failures do not count, seconds. */
      gracePeriodSeconds?: number;
      /** From one probe to the next. */
      intervalSeconds?: number;
      /** So many failures in a row end the instance; 0: never. */
      maxConsecutiveFailures?: number;
      /** A probe that takes longer has failed. */
      timeoutSeconds?: number;
      /** From the start to the first probe. */
      delaySeconds?: number;
    };
    /** Which volumes it sees. At most 256 items. */
    volumeMounts?: {
      /** The volume's name. At most 4096 bytes. */
      name?: string;
      /** Path inside; relative to the sandbox where it has no leading slash. At most 4096 bytes. */
      mountPath?: string;
      /** Whether the container may only read. */
      readOnly?: boolean;
    }[];
    /** Files that are there before its process starts. At most 256 items. */
    artifacts?: {
      /** Where from. At most 4096 bytes. */
      uri?: string;
      /** Unpack it, if it is an archive. */
      extract?: boolean;
      /** Make it executable. */
      executable?: boolean;
      /** Keep it on the node for the next instance. */
      cache?: boolean;
      /** Path inside the sandbox. At most 4096 bytes. */
      destPath?: string;
    }[];
    /** Labels. At most 1024 entries. */
    labels?: Record<string, string>;
    /** How it is ended. */
    lifecycle?: {
      /** From the polite to the hard stop signal. */
      killGracePeriodSeconds?: number;
    };
    /** Whether its process gets a terminal. */
    tty?: boolean;
  }[];
  /** What they may mount. At most 256 items. */
  volumes?: {
    /** Its name, unique in the pod. At most 4096 bytes. */
    name?: string;
    /** The directory of the node; absent for one that lives as long as the instance. At most 4096 bytes. */
    host?: string;
    /** A file with this one of the pod's `secrets`. At most 4096 bytes. */
    secret?: string;
  }[];
  /** How instances are attached. At most 64 items. */
  networks?: {
    /** The Docker network's name, for mode `container`. At most 4096 bytes. */
    name?: string;
    /** `host`, `container/bridge` or `container`. At most 4096 bytes. */
    mode?: string;
    /** Labels. At most 1024 entries. */
    labels?: Record<string, string>;
  }[];
  /** How many instances shall run. */
  scaling?: {
    /** Always `fixed`. At most 4096 bytes. */
    kind?: string;
    /** How many. */
    instances?: number;
  };
  /** How instances are placed and replaced. */
  scheduling?: {
    /** Launch delays after failures. */
    backoff?: {
      /** The first, seconds. */
      backoff?: number;
      /** Each further one is so many times the last. */
      backoffFactor?: number;
      /** None is longer, seconds. */
      maxLaunchDelay?: number;
    };
    /** Limits of a rolling update. */
    upgrade?: {
      /** By this part the instances may be exceeded. */
      maximumOverCapacity?: number;
      /** This part of the instances stays healthy. */
      minimumHealthCapacity?: number;
    };
    /** Where instances may run. */
    placement?: {
      /** The rules. At most 64 items. */
      constraints?: {
        /** `hostname`, or a node's attribute. At most 4096 bytes. */
        fieldName?: string;
        /** What must hold of it. At most 4096 bytes. */
        operator?: string;
        /** The operator's argument. At most 131072 bytes. */
        value?: string;
      }[];
      /** Resource roles; only ever `*`. At most 64 items. */
      acceptedResourceRoles?: string[];
    };
    /** `YOUNGEST_FIRST` or `OLDEST_FIRST`. At most 4096 bytes. */
    killSelection?: string;
    /** What happens to instances of a lost node. */
    unreachableStrategy?: string | {
      /** From the loss to forgetting. */
      expungeAfterSeconds?: number;
      /** From the loss to the replacement. */
      inactiveAfterSeconds?: number;
    };
  };
  /** What Marathon adds for its executor: always its defaults. Ekiden adds nothing. */
  executorResources?: {
    /** Cores. */
    cpus?: number;
    /** MiB of memory. */
    mem?: number;
    /** MiB of disk. */
    disk?: number;
  };
  /** Always `*`. At most 4096 bytes. */
  role?: string;
}

export interface DeployRequest {
  /** Each app, whole or as a patch. At most 10000 items. */
  apps: (AppDefinition | {
    /** The app. */
    id: string;
    /** A merge patch of its definition: null unsets a field. */
    set?: AppUpdate;
    /** Its new image: the same as `set.container.docker.image`. */
    image?: string;
    /** The version that it must have. */
    version?: string;
  })[];
  /** Take over from deployments that hold one of the apps. */
  force?: boolean;
  /** Why. At most 4096 bytes. */
  comment?: string;
  /** It has failed when it makes no progress for so long: `30s`, `10m`; `0` waits for ever. At most 4096 bytes. */
  deadline?: string;
  /** Whether it is rolled back when it has failed. */
  rollback?: boolean;
  /** The token of a plan: it is done only if that is still what would be done. At most 4096 bytes. */
  plan?: string;
  /** The commit that it was made of. */
  git?: Commit;
  /** The build that it was made by. */
  ci?: Build;
}
