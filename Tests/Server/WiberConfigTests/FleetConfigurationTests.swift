import Foundation
import Testing
import WiberAuth
import WiberBase
import WiberConfig

/// A temporary password file.
private final class UserFile {
    private let url = FileManager.default.temporaryDirectory.appending(path: UUID().uuidString)

    init(_ text: String) throws { try Data(text.utf8).write(to: url) }

    deinit { try? FileManager.default.removeItem(at: url) }

    var path: String { url.path }
}

@Suite("Configuration of many users, in both formats")
struct FleetConfigurationTests {
    private static let hash: String =
        "$7$101$ZJep+fjIktNBEhgS$6+fplnalkUzJlALnWR14ylozWJ/Nj16yg/kj"
        + "ye2OvCv02ed5bnB0V4u7C7rBtEb32DSNiYEn6yb+TimhK+1RUA=="
    private static let rules = #"{ publish: "d.{{name()}}.>" }"#

    private func yaml(_ text: String) throws -> ClusterConfiguration {
        try parse("nodes: [{ id: n1, host: localhost, port: 1 }]\n" + text)
    }

    private func nats(_ text: String) throws -> ClusterConfiguration {
        try NATSServerOptions(text: text, path: "n.conf").configuration()
    }

    private func failure(_ body: () throws -> ClusterConfiguration) -> String {
        do {
            _ = try body()
            return ""
        } catch {
            return "\(error)"
        }
    }

    private func file(_ names: [String]) throws -> UserFile {
        try UserFile(names.map { "\($0):\(Self.hash)\r\n" }.joined())
    }

    private func allowed(_ user: User?) -> [String]? {
        user?.permissions.publish.allow?.map(\.description)
    }

    @Test func `default permissions and a password file mean the same in both formats`() throws {
        let passwords = try file(["a", "b.c"])
        defer { withExtendedLifetime(passwords) {} }
        let section = """
            authorization: { users_file: "\(passwords.path)", default_permissions: \(Self.rules),
              users: [{ user: own, password: \(Self.hash), permissions: { publish: x } }] }
            """
        let accesses = [try yaml(section).access, try nats(section).access]
        for access in accesses {
            let lists: [[String]?] = access.users.map { allowed($0) }
            #expect(lists == [["x"], ["d.a.>"], ["d.b//c.>"]])
            #expect(access.users.allSatisfy { $0.proof == .password(Secret(Self.hash)) })
        }
    }

    @Test func `an entry without credentials completes a user of the file`() throws {
        let passwords = try file(["a", "b", "c"])
        defer { withExtendedLifetime(passwords) {} }
        let access = try yaml(
            """
            accounts: [{ name: A }]
            authorization:
              users_file: [{ path: "\(passwords.path)", account: A, permissions: { subscribe: s } }]
              users: [{ user: b, permissions: { publish: x } }, { user: c, role: reader }]
            """
        ).access
        #expect(access.users.map(\.name.text) == ["b", "c", "a"])
        #expect(access.users.allSatisfy { $0.account == AccountName("A") })
        #expect(access["b"]?.proof == .password(Secret(Self.hash)) && allowed(access["b"]) == ["x"])
        #expect(access["c"]?.permissions.publish == Permissions.readOnly.publish)
        #expect(access["c"]?.permissions.subscribe == access["a"]?.permissions.subscribe)
    }

    @Test func `a user of the file cannot have other credentials`() throws {
        let passwords = try file(["a"])
        defer { withExtendedLifetime(passwords) {} }
        let start = "authorization: { users_file: '\(passwords.path)', users: "
        let first = failure { try yaml(start + "[{ user: a, token: t }] }") }
        let second = failure { try nats(start + "[{ user: a }] }") }
        #expect(first.contains("Duplicate user 'a'") && second.contains("Duplicate user 'a'"))
    }

    @Test func `an account's file gives no role, and closes the server even if it is empty`() throws
    {
        let (full, empty) = (try file(["a"]), try file([]))
        defer { withExtendedLifetime((full, empty)) {} }
        let user = try #require(
            try nats("accounts { A { users_file: '\(full.path)' } }").access["a"]
        )
        #expect(user.account == AccountName("A") && user.role == nil)
        let access = try nats("accounts { A { users_file: '\(empty.path)' } }").access
        #expect(access.protectsData && access.users.isEmpty)
    }

    @Test func `an invalid or missing file is an error that shows no secret`() throws {
        let passwords = try UserFile("# users\na:hunter2\n")
        defer { withExtendedLifetime(passwords) {} }
        let cases = [(passwords.path, ":2: The password is not"), ("missing", "Cannot read users")]
        for (path, words) in cases {
            let section = "authorization: { users_file: '\(path)' }"
            let first = failure { try yaml(section) }
            let second = failure { try nats(section) }
            for text in [first, second] {
                #expect(text.contains(words) && !text.contains("hunter2"))
            }
        }
    }

    @Test(arguments: [
        ("password: $5$hunter2$x", "Unknown kind of hash"),
        ("password: '$argon2id$hunter2'", "Unknown kind of hash"),
        ("password: $7$101$hunter2", "Invalid Mosquitto hash"),
        ("permissions: { publish: 'a.{{user()}}' }", "{{client-id()}}"),
        ("permissions: { subscribe: { deny: 'a.{{name()}' } }", "{{client-id()}}"),
    ])
    func `an unknown hash or placeholder is refused`(keys: String, words: String) {
        let section = "authorization: { users: [{ user: a, \(keys) }] }"
        let first = failure { try yaml(section) }
        let second = failure { try nats(section) }
        for text in [first, second] { #expect(text.contains(words) && !text.contains("hunter2")) }
    }

    @Test func `a token or a route's password cannot be an unknown hash`() {
        let token = failure { try nats("authorization { token: '$1$a$b' }") }
        let route = failure {
            try nats("cluster { port: 1, authorization { user: a, password: '$1$a$b' } }")
        }
        #expect(token.contains("Unknown kind of hash") && route.contains("Unknown kind of hash"))
    }

    @Test func `a password file can have 100,000 users`() throws {
        let passwords = try file((0..<100_000).map { "d\($0)" })
        defer { withExtendedLifetime(passwords) {} }
        let access = try yaml(
            "authorization: { users_file: '\(passwords.path)', default_permissions: \(Self.rules) }"
        ).access
        let count = access.users.count
        let last = allowed(access["d99999"])
        #expect(count == 100_000 && last == ["d.d99999.>"])
    }

    @Test func `a list can have more than 10,000 users, which cause few warnings`() throws {
        let list = (0...10_000).map { "{ user: d\($0), password: p }" }.joined(separator: ",\n ")
        let section = "authorization: { users: [\(list)] }"
        let files = [try yaml(section), try nats(section)]
        let counts: [Int] = files.map { $0.access.users.count }
        let warnings: [Int] = files.map { $0.warnings.count }
        #expect(counts == [10_001, 10_001] && warnings.allSatisfy { $0 <= 12 })
    }
}
