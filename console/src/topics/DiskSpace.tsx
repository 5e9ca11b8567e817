import { TopicReportDisk } from "../api/generated";
import { formatBytes } from "../components/format";
import { Facts, Panel } from "../components/Layout";

/** The parts of a topic's size on disk. */
export function DiskSpace({ disk }: { disk: TopicReportDisk }) {
  return (
    <Panel title="Disk space">
      <div className="flush-section">
        <Facts layout="grid" facts={[
          ["Stored messages", formatBytes(disk.message_bytes)],
          ["Message IDs", formatBytes(disk.id_bytes)],
          ["Consumer state", formatBytes(disk.consumer_bytes)],
          ["Index", formatBytes(disk.index_bytes)],
          ["Reclaimable", formatBytes(disk.reclaimable_bytes)],
        ]} />
      </div>
      <div className="flush-footer">
        These sizes are for one replica. Message IDs stay until the deduplication window has passed, even after a purge.
        Reclaimable space stays until it exceeds the live data plus 512 KiB. It is then normally freed within a minute.
      </div>
    </Panel>
  );
}
