import Foundation
import TestPages
import Testing

@testable import WiberConfig

@Suite("The table of nats-server's options")
struct OptionTableTests {
    /// Each block, with its heading on the reference page, and a file with `%` for its keys.
    private static let blocks: [(title: String, block: OptionBlock, file: String)] = [
        ("The top level", .server, "%"),
        ("`jetstream`", .jetStream, "jetstream { % }"),
        ("`jetstream.limits`", .jetStreamLimits, "jetstream { limits { % } }"),
        ("`tls`", .tls, "tls { % }"),
        ("`authorization`", .authorization, "authorization { % }"),
        ("`authorization.auth_callout`", .callout, "authorization { auth_callout { % } }"),
        ("`resolver`", .resolver, "resolver { type: full, dir: d, % }"),
        ("A user", .user, "authorization { users: [{ % }] }"),
        ("`permissions`", .permissions, "authorization { permissions { % } }"),
        (
            "`allow_responses`", .responses,
            "authorization { permissions { allow_responses { % } } }"
        ),
        ("`cluster`", .cluster, "cluster { % }"),
        ("`cluster.authorization`", .routeAuthorization, "cluster { authorization { % } }"),
        (
            "`cluster.tls`, where it differs from `tls`", .routeTLSChanges,
            "cluster { tls { cert_file: a, key_file: b, ca_file: c, % } }"
        ),
        ("`websocket`", .webSocket, "websocket { % }"),
        ("`websocket.authorization`", .webSocketAuthorization, "websocket { authorization { % } }"),
        ("`mqtt`", .mqtt, "mqtt { % }"),
        ("`leafnodes`", .leaves, "leafnodes { % }"),
        ("`leafnodes.authorization`", .leafAuthorization, "leafnodes { authorization { % } }"),
        ("A remote of `leafnodes`", .leafRemote, "leafnodes { remotes: [{ url: h, % }] }"),
        (
            "`tls` of a remote, where it differs from `tls`", .remoteTLSChanges,
            "leafnodes { remotes: [{ url: h, tls { % } }] }"
        ),
        ("An account", .account, "accounts { A { % } }"),
        ("An export", .export, "accounts { A { exports: [{ service: s, % }] } }"),
        (
            "An import", .importRule,
            "accounts { A { imports: [{ service { account: B, subject: s }, % }] } }"
        ),
        ("`limits` of an account", .accountLimits, "accounts { A { limits { % } } }"),
        ("`jetstream` of an account", .accountJetStream, "accounts { A { jetstream { % } } }"),
    ]

    private static let introduction = """
        # Options of nats-server

        This page lists what Wiber does with each key and flag when it
        [runs in place of nats-server](../how-to/switch-from-nats-server.md#run-wiber-in-place-of-nats-server). Keys may be in any case.

        | Class | Meaning |
        |---|---|
        | Honored | Wiber applies every key that has no other mark. If a limit is outside Wiber's range, it uses the nearest value. |
        | No effect | The server starts, and logs the key once. |
        | Refused | The server does not start, unless the value is empty or turns the feature off. Ignoring the key would weaken security or durability, or lose messages. |

        Commas separate the names of one key, and semicolons separate different keys.

        The page is generated from the table in the code. To update it, run
        `WIBER_REWRITE=1 ./dev test OptionTableTests`.

        """

    @Test func `every name of every key is treated as its class says`() throws {
        for (_, block, file) in Self.blocks {
            let names = block.options.flatMap(\.names)
            #expect(Set(names).count == names.count)
            for option in block.options {
                for name in option.names {
                    check(option, in: file.replacing("%", with: "\(name.uppercased()): x"), name)
                }
            }
        }
    }

    @Test func `the reference page is current`() throws {
        let page = Self.introduction + Self.blocks.map { section($0.title, $0.block) }.joined()
        try GeneratedFile(reference: "nats-server-options.md").check(page)
    }

    private func check(_ option: ServerOption, in file: String, _ name: String) {
        var (notes, failure) = ([String](), "")
        do {
            notes = try NATSServerOptions(text: file, path: "n.conf").screen.notes
        } catch {
            failure = error.description
        }
        switch option.treatment {
        case .honored: #expect(notes.isEmpty && (failure.isEmpty || failure.contains("Invalid")))
        case .ignored:
            #expect(failure.isEmpty && notes.count == (option.block == nil ? 1 : 0), "\(name)")
        case .refused: #expect(failure.hasSuffix("\(name)`. \(option.explanation)"), "\(name)")
        }
    }

    private func section(_ title: String, _ block: OptionBlock) -> String {
        var rows: [(keys: String, note: String)] = []
        for option in block.options {
            let names = (option.names + flags(of: option, under: title)).map { "`\($0)`" }
            let keys = names.joined(separator: ", ")
            let mark =
                switch option.treatment {
                case .honored: ""
                case .ignored: "**No effect.** "
                case .refused: "**Refused.** "
                }
            let note = mark + option.explanation
            if !mark.isEmpty, let index = rows.firstIndex(where: { $0.note == note }) {
                rows[index].keys += "; " + keys
            } else {
                rows.append((keys, note))
            }
        }
        return "\n## \(title)\n\n| Keys and flags | Notes |\n|---|---|\n"
            + rows.map { "| \($0.keys) | \($0.note) |\n" }.joined()
    }

    private func flags(of option: ServerOption, under title: String) -> [String] {
        guard ["The top level", "`tls`", "`authorization`", "`cluster`"].contains(title) else {
            return []
        }
        let key = (title == "`cluster`" ? "cluster." : "") + option.name
        let keys = Array(ServerArguments.valueKeys) + Array(ServerArguments.switchKeys)
        return keys.filter { $0.value == key }.map { "-" + $0.key }.sorted()
    }
}
