import Foundation
import WiberBase
import WiberGuides
import WiberManagementAPI
import WiberSim

/// The child process that runs one story or one sandbox, so that it cannot slow or crash a node.
///
/// It reads one request per line from standard input, and answers each with one line of JSON. The
/// first line is `story <guide>` or `sandbox <guide> <name>`, and later lines are sandbox commands.
/// It exits when its input ends, which includes the death of its parent.
package enum GuideWorker {
    /// The arguments that make the `wiber` executable call ``run()``.
    static let arguments = ["guide", "--worker"]

    private static let cpuSecondsMax: rlim_t = 60
    private static let memoryBytesMax: rlim_t = 512 << 20

    /// Limits this process, and answers requests until the input ends.
    package static func run() {
        limitResources()
        let words = readLine()?.split(separator: " ").map(String.init) ?? []
        guard words.count >= 2, let guide = Guide(rawValue: words[1]) else { return }
        do {
            guard words.count == 3 else { return reply(try GuideScript.json(of: guide)) }
            let sandbox = try GuideSandbox(guide, seed: .random(in: 1...(1 << 32)))
            reply(sandbox.opening(name: words[2]))
            while let line = readLine() {
                do { reply(try sandbox.perform(Array(line.utf8))) } catch { reply(error) }
            }
        } catch {
            reply(error)
        }
    }

    /// Whether a worker's reply reports an error.
    static func isFailure(_ reply: [UInt8]) -> Bool { reply.starts(with: #"{"code":"#.utf8) }

    private static func limitResources() {
        // Linux keeps a priority for each thread. Threads that start later inherit it.
        let threads = try? FileManager.default.contentsOfDirectory(atPath: "/proc/self/task")
        for thread in threads?.compactMap({ id_t($0) }) ?? [0] {
            _ = setpriority(__priority_which_t(PRIO_PROCESS.rawValue), thread, 19)
        }
        let limits = [(RLIMIT_CPU, cpuSecondsMax), (RLIMIT_DATA, memoryBytesMax), (RLIMIT_CORE, 0)]
        for (resource, value) in limits {
            var limit = rlimit(rlim_cur: value, rlim_max: value)
            // This fails only if the inherited limit is already lower.
            _ = setrlimit(__rlimit_resource_t(resource.rawValue), &limit)
        }
        // If the machine runs out of memory, the kernel must kill this process before the node.
        try? Data("1000".utf8).write(to: URL(filePath: "/proc/self/oom_score_adj"))
    }

    private static func reply(_ error: GuideError) {
        reply(APIFailure(.badArguments, error.description).json)
    }

    private static func reply(_ json: [UInt8]) {
        // If the parent is gone, the next read ends the process.
        try? FileHandle.standardOutput.write(contentsOf: json + [UInt8(ascii: "\n")])
    }
}
