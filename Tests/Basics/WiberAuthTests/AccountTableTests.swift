import Testing
import WiberAuth
import WiberBase
import WiberSubject

@Suite("Resolving imports")
struct AccountTableTests {
    private func name(_ text: String) -> AccountName { AccountName(text) ?? .global }

    private func account(_ text: String, exports: [Export] = [], imports: [Import] = []) -> Account
    {
        var account = Account(name(text))
        (account.exports, account.imports) = (exports, imports)
        return account
    }

    @Test func `the work for one exporter is limited, and other imports still count`() {
        let exports = (0..<2_000).map { Export(.service, "\($0)") } + [Export(.stream, ">")]
        let long = String(repeating: "x", count: 4_000)
        let imports = (0..<12).map { Import(.stream, "\($0).\(long)", from: name("A")) }
        let table = AccountTable([
            account("A", exports: exports), account("C", exports: [Export(.stream, "c")]),
            account("B", imports: imports + [Import(.stream, "c", from: name("C"))]),
        ])
        #expect(table.problems.map(\.position) == [8, 9, 10, 11])
        #expect(table.problems.allSatisfy { $0.description.contains("too many imports") })
    }

    private func table(_ export: Export, _ rule: Import) -> AccountTable {
        AccountTable([account("A", exports: [export]), account("B", imports: [rule])])
    }

    @Test(
        arguments: [
            ("a.*.*", "b.$2.$1", "a.1.2", "b.2.1"), ("a.*.>", "*.b.>", "a.1.2.3", "1.b.2.3"),
            ("a.*", "b.{{ Wildcard(1) }}", "a.1", "b.1"),
            ("$JS.API.>", "JS.A.>", "$JS.API.INFO", "JS.A.INFO"),
        ] as [(ByteString, ByteString, ByteString, ByteString)]
    )
    func `a stream maps to the local subject, and a service from it`(
        subject: ByteString,
        local: ByteString,
        remote: ByteString,
        mapped: ByteString
    ) throws {
        for (kind, given, expected) in [
            (SharingKind.stream, remote, mapped), (.service, mapped, remote),
        ] {
            let link = try #require(
                table(Export(kind, ">"), Import(kind, subject, from: name("A"), as: local)).links
                    .first
            )
            #expect(given.utf8.withUnsafeBytes { link.transform.apply(to: $0) } == expected.utf8)
        }
    }

    @Test(
        arguments: [
            ("a.*", "b"), ("a.*", "b.$2"), ("a.*", "b.$0"), ("a.>", "b.*"), ("a.*.*", "$1.$1"),
            ("a.$1.*", "b.*"), ("a", ""), ("", "a"), ("a..b", "a"),
        ] as [(ByteString, ByteString)]
    )
    func `a service whose subjects do not fit has no effect`(subject: ByteString, local: ByteString)
    {
        let table = table(
            Export(.service, ">"),
            Import(.service, subject, from: name("A"), as: local)
        )
        #expect(table.links.isEmpty && table.problems.count == 1)
    }

    @Test func `an import needs an export of its kind that covers it, and is open to it`() {
        var export = Export(.stream, "a.*")
        #expect(table(export, Import(.stream, "a.>", from: name("A"))).links.isEmpty)
        #expect(table(export, Import(.service, "a.x", from: name("A"))).links.isEmpty)
        #expect(table(export, Import(.stream, "a.x", from: name("C"))).links.isEmpty)
        var rule = Import(.stream, "a.x", from: name("A"))
        export.importers = [name("C")]
        #expect(table(export, rule).links.isEmpty)
        rule.isActivated = true
        #expect(table(export, rule).links.count == 1)
        export.accountTokenPosition = 2
        for (subject, count) in [("a.x", 0), ("a.*", 0), ("a.B", 1)] as [(ByteString, Int)] {
            rule.subject = subject
            #expect(table(export, rule).links.count == count)
        }
    }

    // CVE-2020-28466 and CVE-2022-42709: a cycle of imports crashed nats-server.
    @Test(arguments: [SharingKind.service, .stream], [1, 2, 5])
    func `a cycle is refused`(kind: SharingKind, length: Int) {
        let ring = (0..<length).map {
            account(
                "T\($0)",
                exports: [Export(kind, ">")],
                imports: [Import(kind, "a.*", from: name("T\(($0 + 1) % length)"))]
            )
        }
        let table = AccountTable(ring)
        #expect(
            table.links.count == length - 1
                && table.problems.first?.description.contains("cycle") == true
        )
    }

    @Test(arguments: [SharingKind.service, .stream])
    func `two accounts may import from each other under prefixes`(kind: SharingKind) {
        let subject: ByteString = kind == .stream ? ">" : "svc.>"
        let pair = [("A", "B"), ("B", "A")].map { own, other in
            account(
                own,
                exports: [Export(kind, subject)],
                imports: [Import(kind, subject, from: name(other), as: "\(other).>")]
            )
        }
        #expect(AccountTable(pair).problems.isEmpty)
    }
}
