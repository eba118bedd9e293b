// The icons of the UI, from Lucide.
import {
  Activity, ArrowDown, Boxes, Check, ChevronRight, CircleSmall, ClipboardPaste, Clock, Ellipsis, ExternalLink, GitBranch, Globe, HardDrive, Info, KeyRound, LayoutGrid, Lock, Menu, Pause,
  Pencil, Play, Plus, RefreshCw, Rocket, RotateCw, Scaling, Search, Server, ShieldCheck, SquareTerminal, Tag, Trash, TriangleAlert, Undo2, User, Wallet, X,
} from "lucide";
import { h } from "preact";

const ICONS = {
  // Tones
  ok: Check, bad: X, warn: TriangleAlert, info: RefreshCw, wait: Clock, mute: Pause, dot: CircleSmall,
  // Pages
  projects: LayoutGrid, apps: Boxes, deployments: Rocket, releases: Tag, environments: GitBranch, routes: Globe, secrets: KeyRound, volumes: HardDrive,
  cluster: Server, cost: Wallet, access: ShieldCheck, about: Info, activity: Activity,
  // Controls
  add: Plus, close: X, command: SquareTerminal, down: ArrowDown, edit: Pencil, lock: Lock, menu: Menu, more: Ellipsis, open: ExternalLink, paste: ClipboardPaste,
  play: Play, remove: Trash, restart: RotateCw, right: ChevronRight, scale: Scaling, search: Search, undo: Undo2, user: User,
};

export type IconName = keyof typeof ICONS;

/** Screen readers skip an icon, so it needs a text or a label next to it. The style sheet sets its size. */
export const Icon = ({ name }: { name: IconName }) => (
  <svg class="icon" viewBox="0 0 24 24" aria-hidden="true" focusable="false">
    {ICONS[name].map(([tag, attributes]) => h(tag, attributes))}
  </svg>
);
