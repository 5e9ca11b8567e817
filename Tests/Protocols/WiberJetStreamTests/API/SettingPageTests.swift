import TestPages
import Testing
import WiberBase
import WiberSettings

@testable import WiberJetStream

/// Generates two pages, which `ReferencePageTests` compares with the names in the sources.
@Suite("The pages of consumer settings, headers and keys")
struct SettingPageTests {
    private static let headers = """
        # Headers and metadata keys

        This page lists all headers that Wiber reads or writes, and all keys of JetStream's `metadata` that start with `wiber.`.

        A name that ends with `*` stands for all names with that start. The columns "Job" and "Delayed" tell what happens if a
        client publishes the header to a job queue, or with `Wiber-Delay`. An empty cell means that no special rule applies.

        A duration has the same syntax here as in options and files: `250ms`, `1.5s`, `1h30m`, `3d` or `2w`. The headers of
        NATS, such as `Nats-TTL`, have no unit above `h`.

        The page is generated. To update it, run `WIBER_REWRITE=1 ./dev test SettingPageTests`.

        """

    private static let keys = """

        ## Metadata keys

        An update that leaves a key out keeps its value, and the value `none` removes it. Other keys with this prefix are
        refused. [Compatibility](../compatibility.md#extensions) has the details.

        | Key | Applies to | Setting | Meaning |
        |---|---|---|---|

        """

    private static let settings = """
        # Consumer settings

        A setting has the same name and the same values in a file for [`wiber apply`](../how-to/declare-topics.md) and in the
        [HTTP API](http-api.md#consumers). Its option has dashes: `dead_letters: failed` is `--dead-letters failed`. The console
        takes the same values. Files and requests also accept `filter_subject`, `filter_subjects`, and the
        [`wiber.` keys](headers.md#metadata-keys) in `metadata`.

        A change to a topic leaves its consumers as they are. Lower `consumer_limits`, fewer replicas and new subjects restrict
        only new consumers and new values. Another cluster refuses a file in which a consumer exceeds them.

        The page is generated. To update it, run `WIBER_REWRITE=1 ./dev test SettingPageTests`.

        """

    @Test func `the page of headers and keys is current`() throws {
        var page = Self.headers + Header.sections.map(table).joined() + Self.keys
        for setting in ConsumerSetting.all {
            guard let key = setting.metadataKey else { continue }
            let link = "[`\(setting.name)`](consumer-settings.md)"
            page += row("`\(key)`", "Consumer", link, setting.help)
        }
        for (key, setting) in WiberMetadata.keys {
            let link = "[`\(setting.path)`](configuration.md#topics)"
            page += row("`\(key)`", "Stream", link, setting.help)
        }
        let replicas = "With `default`, a new stream gets as many replicas as a topic."
        page += row("`\(WiberMetadata.replicasKey)`", "Stream", "`replicas`", replicas)
        page += row(
            "`wiber.queue`",
            "Stream",
            "[Queue settings](queue-settings.md)",
            "With `jobs`, the stream is a job queue."
        )
        page += row(
            "`wiber.queue.key`",
            "Stream",
            "[`key`](queue-settings.md)",
            "The subject token that is the key of a queue's jobs."
        )
        page += row(
            "`wiber.queue.expire_after`",
            "Stream",
            "[`expire_after`](queue-settings.md)",
            "Give the jobs of a queue up this long after they first became due."
        )
        page += row(
            "`wiber.queue.dead_max_age`",
            "Stream",
            "[`dead_max_age`](queue-settings.md)",
            "Keep the dead jobs of a queue for this long."
        )
        for (name, meaning) in [
            ("ids", "With `uuid`, the queue gives each job a UUID."),
            ("dedup_scope", "With `queue`, all keys share their deduplication IDs."),
            ("delay", "Delay each new job that has no delay of its own."),
            ("poll_wait", "The wait of a pull over HTTP or SQS that names none."),
            ("history", "The number of finished jobs that the queue lists."),
            ("fifo", "With `true`, the queue is a FIFO queue of SQS."),
            ("dedup_content", "Deduplicate an SQS message that has no ID by its body."),
            ("throughput_limit", "The `FifoThroughputLimit` of a FIFO queue."),
        ] {
            page += row(
                "`wiber.queue.\(name)`",
                "Stream",
                "[`\(name)`](queue-settings.md)",
                meaning
            )
        }
        page += row(
            "`wiber.dry_run`",
            "Stream",
            "None",
            "Makes a creation only a check. It is not stored."
        )
        page += row(
            "`wiber.queue.if_settings`",
            "Stream",
            "None",
            "A digest of the settings from which an edit of a queue has started. It is not stored."
        )
        try GeneratedFile(reference: "headers.md").check(page)
    }

    @Test func `the page of consumer settings is current`() throws {
        var page = Self.settings
        for group in ConsumerSetting.Group.allCases {
            page += "\n## \(group.rawValue)\n\n"
            page += "| Setting | Meaning | Values | Effect of a change |\n|---|---|---|---|\n"
            for setting in ConsumerSetting.all where setting.group == group {
                let aliases = setting.options.dropFirst().map { " (also `--\($0)`)" }.joined()
                let standard =
                    setting.standard.isEmpty ? "" : " The default is `\(setting.standard)`."
                page += row(
                    "`\(setting.name)`\(aliases)",
                    setting.help,
                    "Use \(setting.syntax).\(standard)",
                    setting.effect ?? "It cannot be changed."
                )
            }
        }
        try GeneratedFile(reference: "consumer-settings.md").check(page)
    }

    private func table(_ section: Header.Section) -> String {
        var text = "\n## \(section.title)\n\n\(section.introduction)\n\n"
        text += "| Header | Written by | Job | Delayed | Meaning |\n|---|---|---|---|---|\n"
        let families = Header.all().filter(\.isFamily)
        for header in section.headers {
            let rules = families.filter { header.utf8.starts(with: $0.utf8) }
                .reduce(header.rules) { $0.union($1.rules) }
            let removal = rules.contains(.removedInDelay) ? "Removed" : ""
            text += row(
                "`\(header)\(header.isFamily ? "*" : "")`",
                header.writer == .client ? "Client" : "Server",
                rules.contains(.refusedInJob) ? "Refused" : "",
                rules.contains(.refusedInDelay) ? "Refused" : removal,
                "\(header.meaning)"
            )
        }
        return text
    }

    private func row(_ cells: String...) -> String { "| \(cells.joined(separator: " | ")) |\n" }
}
