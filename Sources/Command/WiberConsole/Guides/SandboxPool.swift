import Foundation
import WiberBase
import WiberGuides
import WiberManagementAPI
import WiberSim

/// The running sandboxes, each in a worker process.
actor SandboxPool {
    private struct Sandbox {
        /// `nil` while it starts.
        var process: GuideProcess?
        var lastUse = ContinuousClock.now
        var isBusy = true
    }

    private static let countMax = 4
    /// An unused sandbox ends after this time.
    private static let idleMax = Duration.seconds(300)
    /// If the pool is full, a new sandbox can evict one that has been unused for this long.
    private static let idleMaxWhenFull = Duration.seconds(60)

    private var sandboxes: [String: Sandbox] = [:]

    /// Starts a sandbox, and returns the start of its timeline.
    func open(_ guide: Guide) async throws(APIFailure) -> [UInt8] {
        try makeRoom()
        let name = UUID().uuidString.lowercased()
        sandboxes[name] = Sandbox()
        let process = await GuideProcess.start()
        guard let reply = await process?.ask(Array("sandbox \(guide.rawValue) \(name)".utf8)),
            !GuideWorker.isFailure(reply)
        else {
            close(name)
            throw .noSimulator
        }
        sandboxes[name] = Sandbox(process: process, isBusy: false)
        Task { await closeWhenIdle(name) }
        return reply
    }

    /// Passes a command to a sandbox, and returns its reply.
    func perform(_ command: [UInt8], in name: String) async throws(APIFailure) -> [UInt8] {
        guard let sandbox = sandboxes[name], let process = sandbox.process else {
            throw APIFailure(.notFound, "This sandbox has ended. Start a new one.")
        }
        guard !sandbox.isBusy else {
            throw APIFailure(.conflict, "The sandbox is busy. Send one command at a time.")
        }
        sandboxes[name]?.isBusy = true
        guard let reply = await process.ask(command) else {
            close(name)
            throw APIFailure(
                .lost,
                "The sandbox has stopped, probably at its CPU or memory limit. Start a new one."
            )
        }
        sandboxes[name]?.isBusy = false
        sandboxes[name]?.lastUse = .now
        return reply
    }

    func close(_ name: String) { sandboxes[name] = nil }

    private func makeRoom() throws(APIFailure) {
        guard sandboxes.count >= Self.countMax else { return }
        let oldest = sandboxes.filter { !$0.value.isBusy }.min {
            $0.value.lastUse < $1.value.lastUse
        }
        guard let oldest, oldest.value.lastUse + Self.idleMaxWhenFull < .now else {
            throw APIFailure(
                .limit,
                "This server already runs \(Self.countMax) sandboxes. Close one, try again in a"
                    + " minute, or run `wiber guide` on your own machine."
            )
        }
        close(oldest.key)
    }

    private func closeWhenIdle(_ name: String) async {
        while let lastUse = sandboxes[name]?.lastUse, lastUse + Self.idleMax > .now {
            guard (try? await Task.sleep(for: .seconds(10))) != nil else { break }
        }
        close(name)
    }
}
