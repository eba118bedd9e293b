// The form for the common fields of an app definition.
import type { ComponentChildren } from "preact";
import { useId } from "preact/hooks";
import type { ErrorDetail } from "../api/types.ts";
import { type FieldName, type FormResult, hiddenEntries } from "../lib/form.ts";
import { firstRouteLabel, settingPath } from "../lib/settings.ts";

/** The paths in the server's validation errors that belong to each field. */
const PATHS: Partial<Record<FieldName, string[]>> = {
  id: ["/id"], image: ["/container/docker", "/container/type"], command: ["/cmd", "/args"], instances: ["/instances"], cpus: ["/cpus"], mem: ["/mem"],
  network: ["/networks"], ports: ["/container/portMappings"], env: ["/env"], labels: ["/labels"], check: ["/healthChecks"],
  host: [`/labels/${firstRouteLabel("host")}`], volumes: ["/container/volumes"], schedule: [settingPath("jobSchedule")], timeZone: [settingPath("jobZone")],
};

const belongsTo = (paths: string[], { path }: ErrorDetail): boolean => paths.some((it) => path === it || path.startsWith(`${it}/`) || path.startsWith(`${it}(`));

interface Props {
  form: FormResult;
  /** The form before any edit. */
  original: FormResult;
  onType: (name: FieldName, text: string) => void;
  serverErrors: ErrorDetail[];
  isNew: boolean;
}

export function Form({ form, original, onType, serverErrors, isNew }: Props) {
  const prefix = useId();
  const { texts, definition } = form;

  const field = (name: FieldName, label: string, hint: string, control: ComponentChildren, isWide = false) => {
    const error = errorOf(name);
    return (
      <div key={name} class={`field-label ${isWide ? "whole" : ""} ${name === "command" && texts.kind !== "job" ? "beside" : ""}`}>
        <label for={prefix + name}>{label}</label>
        {control}
        <span id={`${prefix}${name}-hint`}>
          {error ? <span class="wrong">{error}</span> : <span class="hint">{texts[name] === undefined ? "The form cannot show this value. Edit it in the JSON view." : hint}</span>}
          {form.warnings[name] && <div class="caution">{form.warnings[name]}</div>}
        </span>
      </div>
    );
  };
  const errorOf = (name: FieldName): string =>
    form.errors[name] ?? serverErrors.filter((it) => belongsTo(PATHS[name] ?? [], it) && !(name === "labels" && belongsTo(texts.kind === "job" ? [...PATHS.schedule!, ...PATHS.timeZone!] : PATHS.host!, it))).flatMap((it) => it.errors).join("; ");
  const bind = (name: FieldName) => ({
    id: prefix + name,
    value: texts[name] ?? "",
    disabled: texts[name] === undefined,
    "aria-invalid": errorOf(name) !== "",
    "aria-describedby": `${prefix}${name}-hint`,
    onInput: (event: { currentTarget: { value: string } }): void => onType(name, event.currentTarget.value),
  });
  const verbatim = { spellcheck: false, autocomplete: "off", autocapitalize: "off" } as const;
  const area = (name: FieldName, minRows: number) =>
    <textarea {...bind(name)} {...verbatim} class="fitted" rows={Math.min(16, Math.max(minRows, (texts[name] ?? "").split("\n").length))} />;
  const kept = (name: "env" | "labels", what: string): string => {
    const names = hiddenEntries(definition, name).map(([it]) => it);
    return names.length === 0 ? "" : ` ${what} are kept and not shown: ${names.join(", ")}.`;
  };
  const checks = Array.isArray(original.definition.healthChecks) ? original.definition.healthChecks.length : 0;
  const otherErrors = serverErrors.filter((it) => !belongsTo(Object.values(PATHS).flat(), it));

  return (
    <div class="form">
      {field("id", "ID", isNew ? "A path, such as /pay/api." : "The ID cannot be changed.", <input {...bind("id")} {...verbatim} readOnly={!isNew} />)}
      {field("image", "Image", "For example, registry.example/pay-api:1.2.", <input {...bind("image")} {...verbatim} />)}
      {field("kind", "Type", texts.kind === "job" ? "Runs to completion." : "Runs until you stop it.", (
        <select {...bind("kind")}>
          <option value="service">Long-running app</option>
          <option value="job">Job</option>
        </select>
      ))}
      {texts.kind === "job" && field("schedule", "Schedule", "Cron syntax, such as 30 3 * * * or @hourly. Without one, the job runs when it is deployed.", <input {...bind("schedule")} {...verbatim} />)}
      {texts.kind === "job" && field("timeZone", "Time zone", "Such as Europe/Berlin. The default is UTC.", <input {...bind("timeZone")} {...verbatim} />)}
      {field("commandMode", "Run as", "", (
        <select {...bind("commandMode")}>
          <option value="shell">Shell script (/bin/sh -c)</option>
          <option value="args">Argument list (no shell)</option>
        </select>
      ))}
      {field(
        "command", "Command",
        `${texts.commandMode === "args" ? "Arguments for the image's entrypoint. Separate them with spaces, and quote those that contain spaces. " : ""}Leave empty to use the image's default.`,
        area("command", 1), true,
      )}
      {field("instances", "Instances", "", <input {...bind("instances")} inputMode="numeric" />)}
      {field("cpus", "CPUs", "Cores reserved for each instance.", <input {...bind("cpus")} inputMode="decimal" />)}
      {field("mem", "Memory, MiB", "Memory limit. An instance that exceeds it is killed.", <input {...bind("mem")} inputMode="decimal" />)}
      {field("network", "Network", "", (
        <select {...bind("network")}>
          <option value="container/bridge">Bridge</option>
          <option value="host">Host</option>
          {original.texts.network === "container" && <option value="container">A Docker network (see JSON)</option>}
        </select>
      ))}
      {texts.network !== "host" && field("ports", "Container ports", "Comma-separated, with optional names: 8080 http, 9090 admin", <input {...bind("ports")} {...verbatim} />)}
      {texts.kind !== "job" && field("host", "Public host", "Routes HTTPS traffic for this host name to the first port.", <input {...bind("host")} {...verbatim} />)}
      {field(
        "env", "Environment",
        `One NAME=value per line, as in a .env file. Quote a value that spans several lines. Variables are not expanded.${kept("env", "Secret references")}`,
        area("env", 3), true,
      )}
      {field("labels", "Labels", `One name=value per line, such as team=pay.${kept("labels", "The release command's labels")}`, area("labels", 3), true)}
      {field("check", "Health check", checks > 1 ? `The first of ${checks} checks. The others are kept.` : "Without a check, an instance counts as healthy once it runs.", (
        <select {...bind("check")}>
          <option value="">None</option>
          <option value="HTTP">HTTP</option>
          <option value="HTTPS">HTTPS</option>
          <option value="TCP">TCP</option>
          {original.texts.check === "COMMAND" && <option value="COMMAND">A command (see JSON)</option>}
        </select>
      ))}
      {texts.check?.startsWith("HTTP") && field("checkPath", "Check path", "", <input {...bind("checkPath")} {...verbatim} />)}
      {field("volumes", "Persistent volumes", "Comma-separated, each a path and a size in MiB: /data 1024", <input {...bind("volumes")} {...verbatim} />)}
      {otherErrors.length > 0 && (
        <ul class="plain whole" role="alert">
          {otherErrors.map((it) => <li key={it.path} class="wrong"><code>{it.path}</code> {it.errors.join("; ")}</li>)}
        </ul>
      )}
    </div>
  );
}
