import Foundation
import Glibc
import Testing

extension EndToEnd {
    /// Each fault is followed by a power cut, which reveals any acknowledgement without an fsync.
    @Suite("Failure: system calls that fail")
    struct CallFaultTests {
        @Test(arguments: [1, 3])
        func `a disk error stops the node at once, and loses nothing`(nodes: Int) throws {
            let cluster = try Cluster.started(nodes: nodes, volumeSize: 1_024)
            let count = Settings.callFaults
            try run("\(count) faults of system calls, nodes: \(nodes)", cluster) { load in
                let faults = CallFault.allCases
                for round in 0..<count {
                    // Alternate between the calls during startup, in order, and a random call under
                    // load.
                    let turn = round / faults.count
                    let isAtStart = turn % 2 == (nodes == 1 ? 0 : 1)
                    let callNumber = isAtStart ? turn / 2 + 1 : Int.random(in: 4...60)
                    let node = cluster.nodes[round % nodes]
                    try meet(faults[round % faults.count], at: callNumber, node, load)
                }
            }
        }

        @Test(arguments: [
            ("disk_reserve: 0\n", "budget=disk_space"), ("", "budget=disk_reserve"),
        ])
        func `a node survives a full disk, and continues once there is space`(
            configuration: String,
            words: String
        ) throws {
            let cluster = try Cluster.started(nodes: 3, more: configuration, volumeSize: 128)
            try run("A full disk", cluster) { load in
                let leader = try cluster.leader(of: Load.topic)
                let volume = try #require(leader.volume)
                let ballast = volume.mountPoint.appending(path: "ballast")
                try volume.fill("ballast")
                load.log.allow(200_000)
                try eventually("\(leader.id) says that its disk is full", within: .seconds(60)) {
                    leader.log.contains(words)
                }
                load.log.allow(200_000)
                try load.waitForMore(19_000, within: .seconds(120))
                _ = try load.timeToStored(at: cluster.others(than: leader)[0])
                try load.expectLast(at: leader)
                #expect(leader.isRunning, "\(leader.logTail)")
                try FileManager.default.removeItem(at: ballast)
                try load.flow()
            }
        }

        /// Starts a node with a fault, waits for the effect, cuts the power, and restarts it
        /// without the fault.
        private func meet(_ fault: CallFault, at callNumber: Int, _ node: Node, _ load: Load) throws
        {
            try node.terminate()
            load.log.allow(100_000)
            let name = "\(node.id)-\(UUID().uuidString.prefix(8)).trace"
            let trace = load.cluster.folder.appending(path: name)
            node.launcher = fault.launcher(at: callNumber, trace: trace)
            defer { node.launcher = [] }
            try node.start()
            if let exit = fault.exit {
                try eventually("\(node.id) ends of \(fault) at \(callNumber)", within: .seconds(30))
                {
                    !node.isRunning
                }
                #expect(node.process?.poll() == exit, "\(fault) at \(callNumber): \(node.logTail)")
            } else {
                try node.waitUntilReady()
                try eventually("\(node.id) meets \(fault)", within: .seconds(30)) {
                    try CallFault.read(trace).count > 0
                }
                try load.waitForMore(100)
                #expect(node.isRunning, "\(fault) at \(callNumber): \(node.logTail)")
            }
            try node.cutPower()
            node.launcher = []
            try expectQuickEnd(fault, in: trace)
            try node.startAndWait()
            load.log.allow(2_000)
            try load.waitForMore(20)
            try load.expectLast(at: node)
        }

        /// Expects the process to exit within a second of the error, or 15 seconds on a busy
        /// machine.
        private func expectQuickEnd(_ fault: CallFault, in trace: URL) throws {
            guard case .code = fault.exit else { return }
            let found = try CallFault.read(trace)
            #expect(
                (found.toEnd ?? 60) < (Settings.isStrict ? 1 : 15),
                "\(fault): \(found.count) faults, seconds to the end"
            )
        }

        private func run(_ what: String, _ cluster: Cluster, _ faults: (Load) throws -> Void) throws
        {
            let patience = Duration.seconds(2)
            try Load.run(what, on: cluster, publishers: 2, patience: patience, faults: faults)
        }
    }
}
