import Foundation
import Testing
import WiberBase
import WiberSettings

@testable import WiberJetStream

/// Generates two pages, which `ReferencePageTests` compares with the names in the sources.
@Suite("The pages of consumer settings, headers and keys")
struct SettingPageTests {
    private static let headers = """
        # Wiber's headers and metadata keys

        This page lists all headers that start with `Wiber-`, and all keys of JetStream's `metadata` that start with `wiber.`.

        A duration has the same syntax here as in options and files: `250ms`, `1.5s`, `1h30m`, `3d` or `2w`. The headers of
        NATS, such as `Nats-TTL`, have no unit above `h`.

        The page is generated. To update it, run `WIBER_REWRITE=1 ./dev test SettingPageTests`.

        ## Headers of a publish

        | Header | Meaning |
        |---|---|
        | `Wiber-Delay` | [Delays the message](../how-to/delay-messages.md) by a duration, or until an RFC 3339 time. |
        | `Wiber-Replaces` | With `Wiber-Delay`, the ID of the delayed message that this one replaces. |
        | `Wiber-Priority` | `high`, `normal` or `low`, for a consumer with [priorities](../concepts/sharing-a-consumer.md#message-priorities). |
        | `Wiber-Event-Time` | The time of the event, for [event-time order](../time.md#event-time-order). |
        | `Wiber-After` | The hybrid logical [time](../time.md) of a cause. The message gets a later timestamp. |
        | `Wiber-Lamport` | The Lamport value of a cause. The message gets a greater one. |

        ## Headers that a node adds

        | Header | Meaning |
        |---|---|
        | `Wiber-Job-Id` | The [ID of a job](job-ids.md) in a queue. |
        | `Wiber-Due` | The time at which a delayed message is due. |
        | `Wiber-Delay-Id` | The ID that a message had while it was delayed. |
        | `Wiber-Schedule` | The name of the [schedule](schedules.md) that has added the job. |
        | `Wiber-Late` | `true` if the message came too late for its place in event-time order. |
        | `Wiber-Dead-Reason` | Why the message is a [dead letter](../concepts/dead-letters.md): `terminated` or `max_deliver`. |
        | `Wiber-Dead-Detail` | The text with which the message was terminated, or the error of its last attempt. |
        | `Wiber-Dead-Deliveries` | The number of its deliveries. |
        | `Wiber-Dead-Topic` | The topic of the original message. |
        | `Wiber-Dead-Consumer` | The consumer that gave up. |
        | `Wiber-Dead-Sequence` | The sequence of the original message. |
        | `Wiber-Dead-Subject` | The subject of the original message. |
        | `Wiber-Dead-Time` | The time at which the original message was stored. |
        | `Wiber-Dead-Original-NAME` | A header of the original, such as `Nats-Msg-Id`, which a redrive restores. |
        | `Wiber-Redrive-Count` | How often the message was sent back from a dead-letter topic. |

        ## Headers of the application port

        | Header | Meaning |
        |---|---|
        | `Wiber-Header-NAME` | The message's own header `NAME`, in a publish or a pull on the [application port](app-port.md). |
        | `Wiber-Receipt` | The [receipt](app-port.md#receipts) with which a worker answers a pulled message. |
        | `Wiber-Subject` | The subject of a pulled message, with percent escapes. |
        | `Wiber-Sequence` | Its sequence in its topic. |
        | `Wiber-Time` | The time at which it was stored. |
        | `Wiber-Deliveries` | 1 for its first delivery, 2 for the second, and so on. |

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
        var page = Self.headers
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
            "With `jobs`, the stream is a job queue. Its parts report `delayed` and `dead`."
        )
        page += row(
            "`wiber.queue.key`",
            "Stream",
            "[`key`](queue-settings.md)",
            "The subject token that is the key of a queue's jobs."
        )
        page += row(
            "`wiber.queue.dead_max_age`",
            "Stream",
            "[`dead_max_age`](queue-settings.md)",
            "Keep the dead jobs of a queue for this long."
        )
        try expect(page, in: "headers.md")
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
        try expect(page, in: "consumer-settings.md")
    }

    private func row(_ cells: String...) -> String { "| \(cells.joined(separator: " | ")) |\n" }

    private func expect(_ page: String, in name: String) throws {
        let root = (1...5).reduce(URL(filePath: #filePath)) { url, _ in
            url.deletingLastPathComponent()
        }
        let file = root.appending(path: "docs/reference/\(name)")
        if ProcessInfo.processInfo.environment["WIBER_REWRITE"] != nil {
            try Data(page.utf8).write(to: file)
        }
        let isCurrent = try String(contentsOf: file, encoding: .utf8) == page
        #expect(isCurrent, "\(name) is stale. Rerun with WIBER_REWRITE=1.")
    }
}
