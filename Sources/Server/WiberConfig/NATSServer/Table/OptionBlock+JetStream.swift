/// The table of the keys in and below `jetstream`.
extension OptionBlock {
    static let jetStream = OptionBlock([
        .honored("enabled enable", "Whether the JetStream API is on."),
        .honored("store_dir storedir store", "The directory of the streams."),
        .honored("domain", "The JetStream domain."),
        .honored("max_file_store max_file", "The `disk_quota`, which is at least 512 MiB."),
        .ignored("max_memory_store max_mem_store max_mem", "Every stream is stored on disk."),
        .ignored("sync_interval sync", "Every message is synced before it is acknowledged."),
        .ignored("strict", "Wiber has one way to check requests."),
        .refused("key ek encryption_key", noEncryption),
        .refused("prev_key prev_ek prev_encryption_key", noEncryption),
        .refused("tpm", noEncryption),
        .ignored("cipher", "It applies only with `key`."),
        .honored("unique_tag", "The key in `server_tags` over which new streams are spread."),
        .ignored("extension_hint", "A leaf node never joins the JetStream cluster of its hub."),
        .ignored("limits", "See its keys.", .jetStreamLimits),
        .ignored("max_outstanding_catchup", "Wiber paces the catch-up of replicas itself."),
        .ignored("max_buffered_size", ownQueues),
        .ignored("max_buffered_msgs", ownQueues),
        .ignored("request_queue_limit", ownQueues),
        .ignored("info_queue_limit", ownQueues),
        .ignored("max_concurrent_io", "Wiber has a fixed number of disk threads."),
        .ignored("meta_compact", ownCompaction),
        .ignored("meta_compact_size", ownCompaction),
        .ignored("meta_compact_sync", ownCompaction),
    ])

    static let jetStreamLimits = OptionBlock([
        .ignored("max_ack_pending", "Set it on each consumer."),
        .ignored("max_request_batch", "Set `max_batch` on each consumer."),
        .ignored("duplicate_window", "Set it on each stream."),
        .ignored("default_max_consumers", "Set `max_consumers` on each stream."),
        .ignored("max_ha_assets", "The number of replicated streams is not limited."),
        .ignored("batch", "Batches have no settings here."),
    ])

    private static let noEncryption =
        "Wiber does not encrypt its files. Use an encrypted file system, and remove the key."
    private static let ownQueues = "Wiber limits its queues itself."
    private static let ownCompaction = "Wiber compacts its metadata itself."
}
