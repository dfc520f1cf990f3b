// Figures over time. The legend tells the last values, or those under the pointer.
import { useEffect, useRef, useState } from "react";
import uPlot from "uplot";
import type { Chart as Figures, Unit } from "../api/views";
import * as format from "../format";
import { useTheme } from "../theme";
import { Empty } from "../ui";
import { useView } from "../views";

export const BY_UNIT: Record<Unit, (value: number | null | undefined) => string> = {
  count: format.count,
  per_second: format.rate,
  bytes: format.bytes,
  bytes_per_second: format.byteRate,
  milliseconds: format.duration,
  percent: (value) => (value == null ? format.NONE : `${+value.toFixed(1)} %`),
  time: format.time,
};

const COLOURS = ["#7c68e6", "#14a08a", "#d9822b", "#d6527c", "#3b8fd9", "#8a9a2b"];
const colour = (n: number) => COLOURS[n % COLOURS.length];
const POWERS_OF_TWO = Array.from({ length: 50 }, (_, power) => 2 ** power);
const SECONDS = [1, 2, 5, 10, 15, 30, 60, 120, 300, 600, 900, 1800, 3600];
const WHOLE = Array.from({ length: 16 }, (_, power) => [1, 2, 5].map((step) => step * 10 ** power)).flat();

function options({ unit, series }: Figures, theme: string, height: number): uPlot.Options {
  const [stroke, lines] = theme === "dark" ? ["#a0a5af", "#2a2d33"] : ["#5d616a", "#ededea"];
  const axis = {
    stroke,
    font: "11px system-ui, sans-serif",
    ticks: { show: false },
    grid: { stroke: lines, width: 1 },
  };
  const clock = (seconds: number, step: number) => format.time(seconds * 1000).slice(11, step < 60 ? 19 : 16);
  const incrs = unit.startsWith("bytes") ? POWERS_OF_TWO : unit === "count" ? WHOLE : undefined;
  const show = unit === "count" ? format.compact : BY_UNIT[unit];
  return {
    width: 400,
    height,
    legend: { show: false },
    cursor: { y: false, drag: { x: false, y: false } },
    scales: { y: { range: (_plot, _least, most) => [0, Math.max(1, (most ?? 0) * 1.1)] } },
    axes: [
      {
        ...axis,
        size: 24,
        space: 64,
        incrs: SECONDS,
        values: (_plot, ticks, _axis, _space, step) => ticks.map((tick) => clock(tick, step)),
      },
      {
        ...axis,
        size: 70,
        space: Math.min(24, height / 6),
        ...(incrs && { incrs }),
        values: (_plot, ticks) => ticks.map((tick) => show(tick)),
      },
    ],
    series: [
      {},
      ...series.map((_, n) => ({ stroke: colour(n), fill: `${colour(n)}18`, width: 1.5, points: { show: false } })),
    ],
  };
}

export function Chart({ times, chart, low }: { times: number[]; chart: Figures; low?: boolean }) {
  const box = useRef<HTMLDivElement>(null);
  const plot = useRef<uPlot>(null);
  const [pointed, setPointed] = useState<number | null>();
  const theme = useTheme();
  const drawn = times.length > 1;
  const names = chart.series.map((series) => series.name).join();
  const height = low ? 84 : 160;
  useEffect(() => {
    const element = box.current;
    if (!element) return;
    const hooks = { setCursor: [(plot: uPlot) => setPointed(plot.cursor.idx)] };
    const made = (plot.current = new uPlot({ ...options(chart, theme, height), hooks }, undefined, element));
    const observer = new ResizeObserver(() => made.setSize({ width: element.clientWidth, height }));
    observer.observe(element);
    return () => {
      observer.disconnect();
      made.destroy();
      plot.current = null;
    };
  }, [theme, drawn, names]);
  useEffect(() => {
    plot.current?.setData([times.map((ms) => ms / 1000), ...chart.series.map((series) => series.values)]);
  }, [theme, times, chart]);
  return (
    <section className={low ? "card chart low" : "card chart"}>
      <div className="row">
        <h2>{chart.title}</h2>
        <div className="row end legend">
          {pointed != null && <span className="muted">{format.time(times[pointed]).slice(11)}</span>}
          {chart.series.map(({ name, values }, n) => (
            <span key={name}>
              <i style={{ background: colour(n) }} />
              {name} <strong>{BY_UNIT[chart.unit](values.at(pointed ?? -1))}</strong>
            </span>
          ))}
        </div>
      </div>
      {drawn ? (
        <div ref={box} className="plot" role="img" aria-label={`${chart.title} over time`} />
      ) : (
        <Empty>Collecting data…</Empty>
      )}
    </section>
  );
}

/** A topic's rate or a group's lag, since it was first looked at. */
export function HistoryChart({ of, name }: { of: "topic" | "group"; name: string }) {
  const { data, error } = useView(`/api/${of}/history`, { name });
  const [title, unit] = of === "topic" ? (["Records produced", "per_second"] as const) : (["Lag", "count"] as const);
  if (error && !data) return null;
  return (
    <Chart
      low
      times={data?.times_ms ?? []}
      chart={{ title, unit, series: [{ name: "", values: data?.values ?? [] }] }}
    />
  );
}
