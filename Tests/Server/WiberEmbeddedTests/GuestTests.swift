import Foundation
import Testing
import WiberEmbedded

@Suite("An embedded node as a guest in a process", .timeLimit(.minutes(3)))
struct GuestTests {
    /// Runs in a process of its own, because other tests open files and start threads.
    @Test func `a node prints nothing, and leaves the process as it was`() async throws {
        let result = await #expect(
            processExitsWith: .success,
            observing: [\.standardOutputContent, \.standardErrorContent]
        ) {
            var limit = rlimit()
            getrlimit(ProcessState.openFiles, &limit)
            limit.rlim_cur = 512
            setrlimit(ProcessState.openFiles, &limit)
            let settings = try ProcessState.settings()
            // The first node starts the threads that all nodes and clients share.
            _ = try await withWiberNode(.init(httpPort: 0)) { try await $0.storeNote() }
            let resources = try ProcessState.resources()

            try await withWiberNode(.init(httpPort: 0)) { node in
                _ = try await node.storeNote()
                let added = try ProcessState.resources(beyond: resources)
                #expect(added.contains(node.directory + "/n1/lock"))
                // An event loop, 3 threads that write, and 16 that read.
                #expect(added.count(where: ProcessState.isThread) == 20)
            }
            await #expect(throws: EmbeddedNodeError.self) {
                try await withWiberNode { node in
                    let path = node.directory + "/n1"
                    try FileManager.default.moveItem(atPath: path, toPath: path + ".moved")
                    await cancellation()
                }
            }
            #expect(try ProcessState.settings() == settings)
            // The kernel lists a thread for a moment after it was joined.
            let deadline = ContinuousClock.now + .seconds(30)
            while try !ProcessState.resources(beyond: resources).isEmpty, .now < deadline {
                await Task.yield()
            }
            #expect(try ProcessState.resources(beyond: resources) == [])
        }
        let output = (result?.standardOutputContent ?? []) + (result?.standardErrorContent ?? [])
        #expect(String(decoding: output, as: UTF8.self) == "")
    }
}

private enum ProcessState {
    static let openFiles = __rlimit_resource_t(RLIMIT_NOFILE.rawValue)

    /// The umask, the resource limits, and the handlers of the signals that a server uses.
    static func settings() throws -> [String] {
        let handlers = [SIGTERM, SIGINT, SIGHUP, SIGUSR1, SIGUSR2].map { number in
            var action = sigaction()
            sigaction(number, nil, &action)
            return withUnsafeBytes(of: action.__sigaction_handler) { "\(Array($0))" }
        }
        let umask = try read("status").split(separator: "\n").filter { $0.hasPrefix("Umask") }
        return handlers + umask.map(String.init) + [try read("limits")]
    }

    /// The open descriptors and the threads of SwiftNIO; Dispatch ends its idle threads later.
    static func resources(beyond known: [String] = []) throws -> [String] {
        let files = FileManager.default
        let descriptors = try files.contentsOfDirectory(atPath: "/proc/self/fd").compactMap {
            try? files.destinationOfSymbolicLink(atPath: "/proc/self/fd/" + $0)
        }
        let threads = try files.contentsOfDirectory(atPath: "/proc/self/task")
            .compactMap { try? read("task/\($0)/comm") }
            .filter(isThread)
        var all = descriptors + threads
        for name in known {
            if let index = all.firstIndex(of: name) { all.remove(at: index) }
        }
        return all
    }

    static func isThread(_ name: String) -> Bool {
        ["wiber-", "NIO-", "TP-"].contains(where: name.hasPrefix)
    }

    private static func read(_ name: String) throws -> String {
        try String(contentsOfFile: "/proc/self/" + name, encoding: .utf8)
    }
}
