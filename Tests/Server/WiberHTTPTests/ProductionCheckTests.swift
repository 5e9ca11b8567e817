import Foundation
import Testing
import WiberAuth
import WiberBase
import WiberClientProtocols
import WiberManagementAPI
import WiberMeta
import WiberNode

@testable import WiberHTTP

@Suite("The checks of the production checklist")
struct ProductionCheckTests {
    /// A cluster that passes every check, for a test to break.
    private struct Site {
        let make = DoctorTests()
        var state: HealthSnapshot
        var scan: ConsumerScan? = ConsumerScan()
        var setups: [String: UsageReport.Setup] = [:]
        var census: UserCensus? = UserCensus()
        var findings: [Finding] = []

        init() {
            state = make.snapshot([make.topic("orders")])
            state.topics[0].replicas = 3
            state.topics[0].isLimited = true
            state.zoneCount = 3
            var meta = MetaState()
            _ = meta.apply(.note(.backup(nil, at: Timestamp(1))), at: .zero)
            state.notes = meta.notes
            var setup = UsageReport.Setup()
            setup.kernel = "5.10.0-28-amd64"
            setup.clockSynchronized = true
            setup.requiresLogin = true
            setup.tlsPorts = ["clients", "http", "peers"]
            for (index, node) in state.cluster.nodes.enumerated() {
                state.cluster.nodes[index].host = node.id
                setups[node.id] = setup
            }
        }

        var results: [DoctorReport.Check] {
            ProductionCheck(
                snapshot: state,
                consumers: .init(scan: scan),
                setups: setups,
                users: UnrestrictedUsers(AccessPolicy(), census, shownTo: .admin),
                findings: findings,
                hasBackupAgeMax: true
            ).results
        }

        func items(_ result: String) -> [String] {
            results.filter { $0.result == result }.map(\.item)
        }

        /// Returns `false` for an item without a check.
        mutating func violate(_ item: ChecklistItem) -> Bool {
            let text = Finding.Text(title: "", cause: "", remedy: "")
            let worker = #""config":{"durable_name":"c","ack_policy":"explicit"}"#
            switch item {
            case .nodes: state.cluster.nodes[0].host = "n2"
            case .disks: setups["n2"]?.kernel = "5.4.0"
            case .clocks: findings = [Finding(severity: .notice, kind: .clockWrong) { text }]
            case .tls: setups["n2"]?.tlsPorts = ["clients", "http"]
            case .permissions: setups["n2"]?.unrestrictedUsers = 1
            case .certificates: setups["n2"]?.hasAuthorityKey = true
            case .replicas: state.topics[0].replicas = 2
            case .zones: state.zoneCount = 1
            case .limits: state.topics[0].isLimited = false
            case .redeliveries: scan = make.scan(make.consumer("", worker)).scan
            case .health: findings = [Finding(severity: .notice, kind: .diskLow) { text }]
            case .backups: state.notes = MetaState().notes
            case .sizing, .ports, .publishers, .alerts, .probes, .standby, .restore, .snapshots,
                .rehearsal, .reading:
                return false
            }
            return true
        }
    }

    @Test(arguments: [-1, 5])
    func `dead letters count only with a delivery limit`(limit: Int) {
        let config =
            #""config":{"durable_name":"c","ack_policy":"explicit","max_deliver":\#(limit),"#
            + #""metadata":{"wiber.dlq":"failed"}}"#
        let make = DoctorTests()
        let scan = make.scan(make.consumer("", config)).scan
        #expect(scan?.withoutDeadLetters.isEmpty == (limit > 0))
    }

    @Test func `the page has the same items as the command, and describes each check`() throws {
        let file = URL(filePath: #filePath)
            .appending(path: "../../../../docs/production-checklist.md").standardized
        let page = try String(contentsOf: file, encoding: .utf8)
        let titles = page.components(separatedBy: "- [ ] ").dropFirst().map { item in
            (item.components(separatedBy: "**").dropFirst().first ?? "")
                .replacing(/\[|\]\([^)]*\)|[.:]$/, with: "")
        }
        let results = Site().results
        #expect(titles == results.map(\.title))
        let described = page.matches(of: /\n\| `(\w+)` \|/).map { String($0.1) }
        #expect(described == results.filter { $0.result != "unchecked" }.map(\.item))
    }

    @Test(arguments: ChecklistItem.allCases)
    func `an item fails alone, or says that it was not checked`(item: ChecklistItem) {
        var site = Site()
        #expect(site.items("failed").isEmpty)
        if site.violate(item) {
            #expect(site.items("failed") == [item.rawValue])
        } else {
            #expect(site.items("unchecked").contains(item.rawValue))
            #expect(item.manualPart != nil)
        }
    }

    @Test func `an item does not pass while its facts are missing`() {
        var site = Site()
        site.setups["n3"] = nil
        site.scan = nil
        site.state.zoneCount = 0
        #expect(site.items("passed") == ["replicas"])
        #expect(site.items("partial") == ["nodes", "limits", "backups"])
        #expect(site.results.first { $0.item == "tls" }?.unchecked.first?.hasSuffix("n3.") == true)
    }

    @Test func `permissions do not pass before the stored users are checked`() {
        var site = Site()
        site.census = nil
        #expect(site.items("unchecked").contains("permissions"))
    }

    @Test func `the lack of a finding does not prove that replicas are spread`() {
        var site = Site()
        #expect(site.items("partial").contains("zones"))
        site.state.zoneCount = 2
        #expect(site.items("failed") == ["zones"])
    }

    @Test func `optional TLS and an anonymous user are no protection`() {
        var tls = TLSSettings()
        tls.clients = .init(certificateFile: "none/a.pem", keyFile: "none/a.key")
        tls.http = tls.clients
        tls.allowsPlainClients = true
        let users = [User(name: "guest", proof: .none)]
        let setup = UsageReport.Setup(tls, AccessPolicy(users: users, anonymousUser: "guest"))
        #expect(setup.tlsPorts == ["http"])
        #expect(!setup.requiresLogin)
        #expect(setup.unrestrictedUsers == 1)
        #expect(UsageReport.Setup(tls, AccessPolicy(users: users)).requiresLogin)
    }
}
