// Where the copies of a topic's partitions are to be.
import type { Broker, Partition } from "../api/views";

/** `copies` brokers for each partition: about as many on each broker, on other racks if it can, and few moved. */
export function spread(partitions: Partition[], brokers: Broker[], copies: number): number[][] {
  const load = new Map(brokers.map((broker) => [broker.id, 0]));
  const racks = new Map(brokers.map((broker) => [broker.id, broker.rack]));
  const share = Math.ceil((partitions.length * copies) / brokers.length);
  const placed = partitions.map((): number[] => []);
  const put = (replicas: number[], id: number) => {
    replicas.push(id);
    load.set(id, (load.get(id) ?? 0) + 1);
  };
  // All first replicas before any second one, so that leaders are the last to move.
  for (let rank = 0; partitions.some(({ replicas }) => rank < replicas.length); rank++) {
    placed.forEach((replicas, n) => {
      const id = partitions[n]?.replicas[rank] ?? -1;
      if (replicas.length < copies && (load.get(id) ?? share) < share) put(replicas, id);
    });
  }
  for (const replicas of placed) {
    while (replicas.length < copies) {
      const onRack = (id: number) =>
        replicas.filter((other) => racks.get(id) && racks.get(other) === racks.get(id)).length;
      const [best] = [...load]
        .filter(([id]) => !replicas.includes(id))
        .sort((a, b) => onRack(a[0]) - onRack(b[0]) || a[1] - b[1]);
      if (!best) break;
      put(replicas, best[0]);
    }
  }
  return placed;
}
