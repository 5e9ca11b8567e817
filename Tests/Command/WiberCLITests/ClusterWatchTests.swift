import Glibc
import Testing
import WiberConfig
import WiberNode
import WiberNodeClient
import WiberProcess
import WiberShardContext

@testable import WiberCLI

@Suite("The launcher's status lines")
struct ClusterWatchTests {
    private func state(meta term: UInt64, leads: Bool, topics: String = "") -> NodeState {
        NodeState(
            metrics: """
                # HELP wiber_raft_term The term.
                wiber_raft_term{topic="$meta"} \(term)
                wiber_raft_is_leader{topic="$meta"} \(leads ? 1 : 0)
                wiber_raft_term{topic="damaged
                wiber_raft_term{topic="t"} x
                \(topics)
                """
        )
    }

    @Test func `a node is reported when its role or term changes, or it stops responding`() {
        var watch = ClusterWatch(nodes: ClusterConfiguration.local(nodes: 2).nodes)
        #expect(watch.changes(to: [:]) == [], "nodes that start are no news")
        let one = state(meta: 1, leads: true)
        #expect(watch.changes(to: ["n1": one]) == ["n1 is up (meta leader, election term 1)."])
        let two = state(meta: 1, leads: false)
        #expect(
            watch.changes(to: ["n1": one, "n2": two]) == ["n2 is up (follower, election term 1)."]
        )
        #expect(watch.changes(to: ["n1": one, "n2": two]) == [])
        let after = state(meta: 2, leads: true)
        #expect(
            watch.changes(to: ["n2": after]) == [
                "n1 is not responding.", "n2 is up (meta leader, election term 2).",
            ]
        )
        #expect(watch.changes(to: ["n2": after]) == [])
    }

    @Test func `a topic's leader is reported once per term, and a stale leader never`() {
        var watch = ClusterWatch(nodes: ClusterConfiguration.local(nodes: 2).nodes)
        func leading(_ term: Int) -> NodeState {
            state(
                meta: 1,
                leads: false,
                topics: """
                    wiber_raft_term{topic="t"} \(term)
                    wiber_raft_is_leader{topic="t"} 1
                    """
            )
        }
        #expect(
            watch.changes(to: ["n1": leading(3)]).contains(
                "Topic t is led by n1 (election term 3)."
            )
        )
        #expect(watch.changes(to: ["n1": leading(3)]) == [])
        #expect(
            watch.changes(to: ["n1": leading(3), "n2": leading(4)]).contains(
                "Topic t is led by n2 (election term 4)."
            )
        )
        #expect(watch.changes(to: ["n1": leading(3), "n2": leading(4)]) == [])
    }
}

@Suite("Restarting nodes")
struct RestartPolicyTests {
    @Test
    func `a node that keeps exiting is restarted with backoff, and then abandoned`() {
        var policy = RestartPolicy()
        let pauses = (0..<5).map { _ in policy.pause(for: "n1", after: .seconds(1)) }
        #expect(
            pauses == [
                .zero, .milliseconds(250), .milliseconds(500), .milliseconds(1_000), nil,
            ]
        )
        #expect(policy.pause(for: "n2", after: .zero) == .zero, "another node is another matter")
    }

    @Test func `a long uptime resets the backoff`() {
        var policy = RestartPolicy()
        for _ in 0..<100 {
            #expect(policy.pause(for: "n1", after: .zero) == .zero)
            #expect(policy.pause(for: "n1", after: .seconds(60)) == .zero)
        }
    }
}

@Suite("The launcher's helpers")
struct LauncherPartsTests {
    /// Binds a port without listening, so that it counts as free, but no other program gets it.
    private func reservePort() throws -> (socket: Int32, port: Int) {
        let listener = socket(AF_INET, Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
        var isOn: Int32 = 1
        setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &isOn, socklen_t(MemoryLayout<Int32>.size))
        var address = sockaddr_in()
        address.sin_family = sa_family_t(AF_INET)
        // The check covers every address, so the port must be free on all of them.
        address.sin_addr.s_addr = 0
        var length = socklen_t(MemoryLayout<sockaddr_in>.size)
        let isBound = withUnsafeMutablePointer(to: &address) { pointer in
            pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) {
                bind(listener, $0, length) == 0 && getsockname(listener, $0, &length) == 0
            }
        }
        try #require(isBound)
        return (listener, Int(UInt16(bigEndian: address.sin_port)))
    }

    @Test func `a port in use is reported with its node and purpose`() throws {
        let (socket, port) = try reservePort()
        defer { close(socket) }
        let (other, free) = try reservePort()
        defer { close(other) }
        let node = NodeAddress(
            name: "n7",
            host: "127.0.0.1",
            port: free,
            rpcPort: nil,
            httpPort: port,
            listen: "127.0.0.1"
        )
        // This comes first, because a closed listener lives on while another test starts a process.
        #expect(throws: Never.self) { try PortCheck.check([node]) }
        try #require(listen(socket, 8) == 0)
        let error = #expect(throws: PortInUse.self) { try PortCheck.check([node]) }
        #expect(error?.lines.count == 1)
        #expect(error?.description.contains("Port \(port) (HTTP port of n7) is in use") == true)
    }

    @Test func `pipe output is split into complete lines`() {
        let splitter = LineSplitter()
        #expect(splitter.lines(in: Array("one\ntw".utf8)) == ["one"])
        #expect(splitter.lines(in: Array("o\n\nthree".utf8)) == ["two", ""])
        #expect(splitter.last() == "three")
        #expect(splitter.last() == nil)
        let long = [UInt8](repeating: 65, count: LineSplitter.lengthMax + 1)
        #expect(splitter.lines(in: long).count == 1, "memory stays bounded")
    }

    @Test func `the spawn thread runs jobs in order and propagates errors`()
        async throws
    {
        let thread = SpawnThread()
        for number in 0..<10 { #expect(try await thread.run { number } == number) }
        await #expect(throws: ClientError.self) {
            try await thread.run { throw ClientError.badAddress("x") }
        }
    }
}
