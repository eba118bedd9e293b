// Formats amounts in the cluster's currency.
import { computed } from "@preact/signals";
import { nodes } from "../api/store.ts";
import { currencyOf, printMoney } from "../lib/cost.ts";

export const currency = computed(() => currencyOf(nodes.value ?? []));

export const money = (amount: number | null | undefined): string => printMoney(amount, currency.value);
