import type { Dashboard, Panel } from "@grafana/schema";
import type * as heatmap from "@grafana/schema/dist/esm/raw/composable/heatmap/panelcfg/x/HeatmapPanelCfg_types.gen";
import type * as stat from "@grafana/schema/dist/esm/raw/composable/stat/panelcfg/x/StatPanelCfg_types.gen";
import type * as timeseries from "@grafana/schema/dist/esm/raw/composable/timeseries/panelcfg/x/TimeSeriesPanelCfg_types.gen";

/** What stands in a file for a type of Grafana's schema: of its enumerations the texts. */
type AsJson<T> = T extends string ? `${T}`
  : T extends object ? { [Name in keyof T]: AsJson<T[Name]> }
  : T;
/** The same, where Grafana knows what is left out. */
type SomeOf<T> = T extends string ? `${T}`
  : T extends readonly unknown[] ? AsJson<T>
  : T extends object ? { [Name in keyof T]?: SomeOf<T[Name]> }
  : T;

/** A dashboard as a file. */
export type DashboardJson = AsJson<Dashboard>;
/** One of its panels. */
export type PanelJson = AsJson<Panel>;
/** What a panel of each type may be told of its looks. */
export interface PanelOptions {
  /** A number. */
  readonly stat: SomeOf<stat.Options>;
  /** Lines over time. */
  readonly timeseries: SomeOf<timeseries.Options>;
  /** How many of each, over time. */
  readonly heatmap: SomeOf<heatmap.Options>;
}
