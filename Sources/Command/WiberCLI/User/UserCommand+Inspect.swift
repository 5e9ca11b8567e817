import ArgumentParser
import WiberAdminClient
import WiberAuth
import WiberBase
import WiberManagementAPI
import WiberNodeClient
import WiberTerminal

extension UserCommand {
    private static let pageLength = 1_000

    /// Fetches all pages of the list of users.
    static func listing(
        on api: ManagementClient,
        query filter: [String: String?] = [:]
    ) async throws -> UserListing {
        try await joinPages { offset in
            var query = filter
            query["offset"] = String(offset)
            return try await api.call(API.access.users, query: query).value
        }
    }

    /// Joins pages that overlap, so that a removal in between cannot hide another user.
    static func joinPages(
        _ fetch: (_ offset: Int) async throws -> UserListing
    ) async rethrows -> UserListing {
        // A user of the file can have the name of a stored one.
        func key(_ user: UserEntry) -> String {
            "\(user.revision == nil) \(user.account) \(user.name)"
        }
        let step = pageLength - 20
        var listing = try await fetch(0)
        guard listing.users.count == pageLength else { return listing }
        var seen = Set(listing.users.map(key))
        var offset = step
        while true {
            let page = try await fetch(offset)
            guard offset == 0 || page.users.contains(where: { seen.contains(key($0)) }) else {
                offset -= step
                continue
            }
            listing.users += page.users.filter { seen.insert(key($0)).inserted }
            listing.unreachable = Set(listing.unreachable + page.unreachable).sorted()
            if page.stale == true { listing.stale = true }
            guard page.users.count == pageLength else { return listing }
            offset += step
        }
    }

    struct Info: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "info",
            abstract: "Show a user's kind of credential, role, permissions and connections.",
            discussion: """
                Examples:
                  wiber user info shop
                  wiber user info bob --account billing --json
                """
        )

        @Argument(help: "The user's name.") var name: String
        @OptionGroup var client: ClientOptions

        func run() async throws {
            try await client.guarded {
                let api = try ManagementClient(servers: client.serverWithAccount)
                let reply = try await api.call(API.access.user, name)
                guard client.output == .text else { return Terminal.say(reply.text) }
                let rows = try reply.value.details
                DetailSection.print([DetailSection.lines("User \(Terminal.safe(name))", rows)])
            }
        }
    }

    struct List: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "ls",
            abstract: "List an account's users, with their roles, permissions and connections.",
            discussion: """
                This needs the role operator. A user with a JWT or from an auth callout is listed \
                only while it is connected. The list never has passwords, hashes or tokens.

                Each user has one line. `wiber user info` shows permissions that are cut off.

                Examples:
                  wiber user ls
                  wiber user ls --account billing
                  wiber user ls --all-accounts --json
                """,
            aliases: ["list"]
        )

        @Flag(help: "List the users of all accounts.") var allAccounts = false
        @Option(help: ArgumentHelp("List only the names that contain this.", valueName: "text"))
        var search: String?
        @Flag(help: "List more than the first 1,000 users, as --json always does.") var all = false
        @OptionGroup var client: ClientOptions

        func run() async throws {
            try await client.guarded {
                let api = try ManagementClient(servers: client.serverWithAccount)
                let query = ["account": allAccounts ? "*" : nil, "search": search]
                let isWhole = all || client.output != .text
                let listing =
                    isWhole
                    ? try await UserCommand.listing(on: api, query: query)
                    : try await api.call(API.access.users, query: query).value
                guard client.output == .text else { return Terminal.printJSON(listing) }
                let heading = [
                    "USER", "ACCOUNT", "SOURCE", "CREDENTIAL", "ROLE", "CONNECTIONS", "PERMISSIONS",
                ]
                Table(
                    columns: [.label, .label, .label, .label, .label, .number, .summary],
                    rows: [heading] + listing.users.map(\.row)
                ).print()
                for note in listing.notes { Terminal.say(Terminal.safe(note)) }
                guard !isWhole, listing.users.count == UserCommand.pageLength else { return }
                Terminal.printError("These are only the first 1,000 users. Use --search or --all.")
            }
        }
    }
}

extension UserListing {
    fileprivate var notes: [String] {
        var notes = unreachable.map {
            "Node \($0) did not answer, so its connections are missing."
        }
        if stale == true {
            notes.append("The node cannot reach the meta leader, so the list may be out of date.")
        }
        if authentication == "none" {
            notes.append("Authentication is off, so every client may do everything.")
        } else if authentication == "operator" || callout {
            let source = callout ? "from the auth callout" : "with a JWT"
            notes.append("A user \(source) is listed only while it is connected.")
        }
        return notes
    }
}

extension UserEntry {
    private func text(of rules: Rules?) -> String {
        guard let rules else { return "all" }
        func list(_ all: [String]) -> String {
            all.map { filled($0) }.joined(separator: ", ")
        }
        let allowed: String = rules.allow.map { $0.isEmpty ? "nothing" : list($0) } ?? "all"
        return rules.deny.isEmpty ? allowed : "\(allowed) except \(list(rules.deny))"
    }

    /// Puts a stored user's name into a rule.
    ///
    /// Other rules appear as their author wrote them.
    private func filled(_ rule: String) -> String {
        guard revision != nil else { return rule }
        return UserPreset.filled(rule, for: name) ?? rule
    }

    private var credentialText: String {
        let first = rotating == true ? "two passwords" : credential
        guard let accessKeys else { return credential == "access_key" ? "access key" : first }
        let keys = accessKeys.count > 1 ? "two access keys" : "access key"
        return credential == "access_key" ? keys : "\(first), \(keys)"
    }

    fileprivate var details: [DetailSection.Row] {
        let hasInbox = permissions?.subscribe.allow?.contains(UserPreset.inboxRule) == true
        var rows: [DetailSection.Row] = [("Account", account), ("Source", source?.wrappedValue)]
        rows.append(("Credential", credentialText))
        if let accessKeys { rows.append(("Access keys", accessKeys.joined(separator: ", "))) }
        rows.append(("Role", role?.wrappedValue ?? "none"))
        rows.append(("Publish", text(of: permissions?.publish)))
        rows.append(("Subscribe", text(of: permissions?.subscribe)))
        if permissions?.responses == true { rows.append(("Replies", "permitted")) }
        if hasInbox { rows.append(("Inbox prefix", UserPreset.inboxPrefix(of: name))) }
        rows.append(("Connections", Units.count(UInt64(clamping: connections))))
        return rows
    }

    fileprivate var row: [String] {
        let publish = text(of: permissions?.publish)
        let subscribe = text(of: permissions?.subscribe)
        let grants = permissions.map {
            "publish \(publish); subscribe \(subscribe)"
                + ($0.responses ? "; reply to requests" : "")
        }
        let shown: String = label.map { "\($0) (\(name))" } ?? (name.isEmpty ? "(anonymous)" : name)
        let origin: String = source?.wrappedValue ?? "-"
        return [
            shown, account, origin, credentialText, role?.wrappedValue ?? "-",
            Units.count(UInt64(clamping: connections)), grants ?? "all",
        ]
    }
}
