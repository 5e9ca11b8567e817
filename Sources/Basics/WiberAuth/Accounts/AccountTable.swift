public import WiberBase
import WiberSubject

/// The accounts of a node, with their imports resolved against the exports.
///
/// An import that is not valid has no effect, and is listed in ``problems``. The table always has
/// the global account and the system account.
public struct AccountTable: Equatable, Sendable {
    /// An import that has no effect.
    public struct Problem: Equatable, Sendable, CustomStringConvertible {
        /// The account that has the import.
        public let importer: AccountName
        /// The position of the import in ``Account/imports``.
        public let position: Int
        /// The cause and the remedy, as sentences.
        public let description: String
    }

    /// The work that the imports of one account from one other may take, in compared bytes.
    ///
    /// In operator mode a tenant writes its own imports, and they are resolved on the event loop.
    private static let workMax = 64 << 20
    /// The work of a comparison, besides its subjects.
    private static let stepWork = 32

    /// The state for one exporter while the imports of one account are added.
    private struct Source {
        var work = 0
        /// The kind, the subject and the local pattern of each link.
        var links: Set<[[UInt8]]> = []

        /// Counts the comparison of two subjects, and returns whether it is within the limit.
        mutating func compares(_ one: [UInt8], _ other: [UInt8]) -> Bool {
            work += AccountTable.stepWork + one.count + other.count
            return work <= AccountTable.workMax
        }
    }

    /// The account in which the nodes answer `$SYS` requests and publish events.
    public let system: AccountName
    /// The imports that have no effect, ordered by importer.
    public private(set) var problems: [Problem] = []

    private var accounts: [AccountName: Account] = [:]
    private var linksOfImporter: [AccountName: [AccountLink]] = [:]

    /// Creates the table; of two accounts with the same name, the last one counts.
    ///
    /// Unless they are listed, the global account has JetStream and the system account does not.
    public init(_ listed: [Account] = [], system: AccountName = .system) {
        self.system = system
        for account in [Account(system), Account(.global, hasJetStream: true)] + listed {
            accounts[account.name] = account
        }
        for account in all {
            var sources: [AccountName: Source] = [:]
            for (position, rule) in account.imports.enumerated() {
                guard
                    let cause = add(
                        rule,
                        by: account.name,
                        &sources[rule.account, default: Source()]
                    )
                else { continue }
                let text =
                    "Account \(account.name) cannot import the \(rule.kind.rawValue) '\(rule.subject)' from \(rule.account): \(cause)"
                problems.append(
                    Problem(importer: account.name, position: position, description: text)
                )
            }
        }
    }

    /// The account with this name; `nil` if it is not configured.
    public subscript(name: AccountName) -> Account? { accounts[name] }

    /// All accounts, ordered by name.
    public var all: [Account] { accounts.values.sorted { $0.name < $1.name } }

    /// Whether there is an account besides the global one and the system account.
    public var hasTenants: Bool { accounts.count > (system.isGlobal ? 1 : 2) }

    /// All valid imports, ordered by importer.
    public var links: [AccountLink] { linksOfImporter.keys.sorted().flatMap(links(of:)) }

    /// The valid imports of an account, in the order of its settings.
    public func links(of importer: AccountName) -> [AccountLink] { linksOfImporter[importer] ?? [] }

    /// Adds the link for an import, or returns the reason why there is none.
    private mutating func add(
        _ rule: Import,
        by importer: AccountName,
        _ source: inout Source
    ) -> String? {
        let excess = "there are too many imports from that account. Combine them with wildcards."
        guard rule.subject.utf8.withUnsafeBytes(Subject.isValid) else {
            return "the subject is not valid. Check it for empty tokens and spaces."
        }
        guard let exporter = accounts[rule.account] else {
            return "that account does not exist. Add it, or correct the name."
        }
        guard exporter.exports.allSatisfy({ source.compares($0.subject.utf8, rule.subject.utf8) })
        else { return excess }
        // Of several exports, the narrowest one decides how replies are handled.
        let permitting = exporter.exports.filter { $0.permits(rule, by: importer) }
        guard
            let export = permitting.first(where: { $0.subject == rule.subject })
                ?? permitting.max(by: { $0.subject.utf8.count < $1.subject.utf8.count })
        else {
            return "no export of that account permits it. Export these subjects to \(importer)."
        }
        guard let link = AccountLink(rule, by: importer, through: export) else {
            return "the local subject does not fit. Give it the wildcards of the imported subject."
        }
        let key = [Array(rule.kind.rawValue.utf8), rule.subject.utf8, link.localPattern]
        let isRepeated = source.links.contains(key)
        guard !isRepeated else { return "it has the same import twice. Remove one." }
        guard let isCycle = closesCycle(link, &source) else { return excess }
        guard !isCycle else {
            return "the import forms a cycle. Remove one of the imports, or rename its subjects."
        }
        source.links.insert(key)
        linksOfImporter[importer, default: []].append(link)
        return nil
    }

    /// Whether a chain of imports would lead from the link's exporter back to the link.
    ///
    /// The result is `nil` if the search takes too much work.
    private func closesCycle(_ link: AccountLink, _ source: inout Source) -> Bool? {
        func continues(_ earlier: AccountLink, with next: AccountLink) -> Bool {
            next.rule.kind == link.rule.kind && next.importer == earlier.rule.account
                && Subject.overlaps(earlier.rule.subject.utf8, next.localPattern)
                // Streams are not passed on, so two accounts may exchange them under prefixes.
                && (link.rule.kind == .service
                    || Subject.overlaps(link.localPattern, next.localPattern))
        }
        var open = [link]
        var visited: [AccountName: Set<Int>] = [:]
        while let earlier = open.popLast() {
            if continues(earlier, with: link) { return true }
            for (position, next) in links(of: earlier.rule.account).enumerated() {
                guard source.compares(earlier.rule.subject.utf8, next.localPattern) else {
                    return nil
                }
                if continues(earlier, with: next),
                    visited[next.importer, default: []].insert(position).inserted
                {
                    open.append(next)
                }
            }
        }
        return false
    }
}
