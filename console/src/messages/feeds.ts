// Where the rows of the table come from: any place of a topic, a search, or a tail. Each holds a bounded number of them.
import { ApiError, events, post } from "../api";
import type { Extent, Found, Row, Rows } from "../api/messages";
import { type Asked, messagesOf } from "./view";

export abstract class Feed {
  length = 0;
  busy = true;
  error: Error | null = null;
  /** The counts of a search or tail. */
  found: Omit<Found, "rows"> | null = null;
  /** Told when the rows from an index on have become more or fewer. */
  onShift = (_index: number, _by: number) => {};
  protected readonly to: string;
  protected ending = new AbortController();
  private version = 0;
  private readonly listeners = new Set<() => void>();

  constructor(
    topic: string,
    protected readonly wanted: Asked,
  ) {
    this.to = messagesOf(topic);
  }

  abstract row(index: number): Row | undefined;
  protected abstract begin(signal: AbortSignal): Promise<void>;

  /** These rows are in view. */
  see(_first: number, _last: number) {}

  /** Somebody looks at a row, which should not run away. */
  hold() {}

  start() {
    this.ending = new AbortController();
    this.run((signal) => this.begin(signal));
  }

  stop() {
    this.ending.abort();
    this.busy = false;
    this.changed();
  }

  subscribe = (listener: () => void) => {
    this.listeners.add(listener);
    return () => void this.listeners.delete(listener);
  };

  snapshot = () => this.version;

  protected changed() {
    this.version++;
    for (const listener of this.listeners) listener();
  }

  protected run(work: (signal: AbortSignal) => Promise<void>) {
    const { signal } = this.ending;
    const end = (error: Error | null) => {
      if (signal.aborted) return;
      [this.busy, this.error] = [false, error];
      this.changed();
    };
    [this.busy, this.error] = [true, null];
    this.changed();
    work(signal).then(() => end(null), end);
  }

  /** What a search or a tail finds, until it is done. */
  protected async *stream(what: string, signal: AbortSignal, more: Asked): AsyncGenerator<Found> {
    for await (const { event, data } of events(`${this.to}/${what}`, signal, { ...this.wanted, ...more })) {
      if (event === "refused") {
        const { error_code, message } = JSON.parse(data) as ApiError;
        throw new ApiError(error_code, error_code, message);
      }
      yield JSON.parse(data) as Found;
      if (event === "done") return;
    }
    throw new ApiError(0, 0, "the node closed the connection");
  }
}

const BLOCK = 200;
const BLOCKS_HELD = 24;
/** Rows before and behind the view that are asked for too. */
const MARGIN = 100;

/** Offsets that were read: `size` of them from `start` on have `count` records, the first at row `index`. */
interface Block {
  start: number;
  size: number;
  count: number;
  index: number;
  rows: Row[] | null;
}

/** Every offset has a row until it is read; those that turn out to have no record then leave the table. */
export class TableFeed extends Feed {
  private extent: Extent | null = null;
  private blocks: Block[] = [];
  private stride = BLOCK;
  private first = 0;
  private last = 0;

  protected async begin(signal: AbortSignal) {
    this.extent = await post<Extent>(`${this.to}/extent`, this.wanted, signal);
    this.blocks = [];
    this.renumber();
    await this.fill(signal);
  }

  row(index: number) {
    const block = this.blocks[this.before(index)];
    return block?.rows?.[index - block.index];
  }

  see(first: number, last: number) {
    [this.first, this.last] = [first, last];
    if (!this.busy && !this.error && this.lacking() >= 0) this.run((signal) => this.fill(signal));
  }

  /** The last block that begins at or before a row; -1 if there is none. */
  private before(index: number): number {
    let [low, high] = [0, this.blocks.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      if (this.blocks[middle]!.index <= index) low = middle + 1;
      else high = middle;
    }
    return low - 1;
  }

  private lacking(): number {
    const end = Math.min(this.length, this.last + MARGIN);
    for (let index = this.first; index < end; index++) if (!this.row(index)) return index;
    for (let index = Math.min(this.first, end) - 1; index >= Math.max(0, this.first - MARGIN); index--) {
      if (!this.row(index)) return index;
    }
    return -1;
  }

  /** One request at a time, each for where the view is by then: dragging the bar asks for nothing in between. */
  private async fill(signal: AbortSignal) {
    for (let index = this.lacking(); index >= 0; index = this.lacking()) {
      const block = this.blockFor(index);
      const asked = { ...this.wanted, cursor: this.extent?.cursor, skip: block.start, limit: block.size };
      const { rows } = await post<Rows>(`${this.to}/rows`, asked, signal);
      this.blocks = this.blocks.filter((it) => it !== block);
      if (rows) {
        const by = rows.length - block.count;
        this.blocks.push(Object.assign(block, { rows, count: rows.length }));
        this.blocks.sort((a, b) => a.start - b.start);
        if (by) this.onShift(block.index, by);
      }
      // After compaction, a few records lie far apart.
      if (!rows || rows.length > 2 * BLOCK) this.stride = Math.max(BLOCK, Math.floor(this.stride / 8));
      else if (rows.length < BLOCK / 4 && block.size === this.stride) this.stride *= 4;
      this.forget();
      this.renumber();
    }
  }

  private blockFor(index: number): Block {
    const at = this.before(index);
    const [above, below] = [this.blocks[at], this.blocks[at + 1]];
    if (above && index < above.index + above.count) return above;
    const [low, lowIndex] = above ? [above.start + above.size, above.index + above.count] : [0, 0];
    const high = below?.start ?? this.extent?.total ?? 0;
    const wanted = low + index - lowIndex;
    const start = Math.max(low, high - wanted < BLOCK ? high - this.stride : wanted - BLOCK / 2);
    const size = Math.min(this.stride, high - start);
    return { start, size, count: size, index: lowIndex + start - low, rows: null };
  }

  /** Of blocks far from the view only the count is kept, and not even that if they had no gaps. */
  private forget() {
    const away = (block: Block) => Math.abs(block.index - this.first);
    const held = this.blocks.filter((it) => it.rows?.length).sort((a, b) => away(a) - away(b));
    for (const block of held.slice(BLOCKS_HELD)) if (away(block) > 20 * BLOCK) block.rows = null;
    this.blocks = this.blocks.filter((it) => it.rows || it.count < it.size);
  }

  private renumber() {
    let gaps = 0;
    for (const block of this.blocks) {
      block.index = block.start - gaps;
      gaps += block.size - block.count;
    }
    this.length = (this.extent?.total ?? 0) - gaps;
    this.changed();
  }
}

const MATCHES_AT_ONCE = 1000;
const MATCHES_HELD = 100_000;

/** Searches until it has enough, and on when the view comes near the last match. */
export class SearchFeed extends Feed {
  private rows: Row[] = [];

  get isFull() {
    return this.length >= MATCHES_HELD;
  }

  protected async begin(signal: AbortSignal) {
    const before = this.found;
    const more = { cursor: before?.cursor, limit: MATCHES_AT_ONCE };
    for await (const { rows, ...found } of this.stream("search", signal, more)) {
      this.length = this.rows.push(...rows);
      this.found = {
        ...found,
        total: before?.total ?? found.total,
        scanned: found.scanned + (before?.scanned ?? 0),
        failed: found.failed + (before?.failed ?? 0),
        failure: before?.failure ?? found.failure,
      };
      this.changed();
    }
  }

  row(index: number) {
    return this.rows[index];
  }

  see(_first: number, last: number) {
    const isResting = !this.busy && !this.error && !this.ending.signal.aborted;
    if (isResting && this.found?.cursor && !this.isFull && last + MARGIN > this.length) this.start();
  }
}

const TAIL_HELD = 10_000;

/** The newest first. While it is paused the rows stand still, and the newest are gathered behind them. */
export class LiveFeed extends Feed {
  /** How many came since it was paused. */
  waiting = 0;
  private rows: Row[] = [];
  private frozen: Row[] | null = null;

  get isPaused() {
    return this.frozen !== null;
  }

  protected async begin(signal: AbortSignal) {
    const { cursor } = await post<Extent>(`${this.to}/extent`, this.wanted, signal);
    // What was there just before; a failure would be that of the tail too, or of no matter to it.
    post<Found>(this.to, { ...this.wanted, cursor, limit: 100 }, signal).then(
      ({ rows }) => this.show([...rows.reverse(), ...this.rows]),
      () => {},
    );
    for await (const { rows, ...found } of this.stream("tail", signal, { cursor })) {
      this.found = found;
      this.waiting += rows.length;
      this.show(this.rows.concat(rows));
    }
  }

  private show(rows: Row[]) {
    this.rows = rows.slice(-TAIL_HELD);
    this.length = (this.frozen ?? this.rows).length;
    this.changed();
  }

  row(index: number) {
    return (this.frozen ?? this.rows)[this.length - 1 - index];
  }

  hold() {
    if (this.frozen) return;
    [this.frozen, this.waiting] = [this.rows, 0];
    this.changed();
  }

  resume() {
    this.frozen = null;
    this.onShift(0, -Infinity);
    this.show(this.rows);
  }
}
