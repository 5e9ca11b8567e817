import Foundation
import Glibc

/// Sends this process SIGHUP when files change.
///
/// It polls, because that also notices a replaced symbolic link and works on every file system.
struct FileWatch: Sendable {
    private static let intervalSeconds: UInt32 = 2

    private let paths: [String]
    private let initial: [String]

    /// Records the present state of the files, and of the entries of the directories, at `paths`.
    init(paths: [String]) {
        self.paths = paths
        initial = Self.versions(of: paths)
    }

    /// Starts to watch, which needs a handler for SIGHUP.
    func start() {
        guard !paths.isEmpty else { return }
        Thread.detachNewThread {
            var (loaded, previous) = (initial, initial)
            while true {
                sleep(Self.intervalSeconds)
                let current = Self.versions(of: paths)
                // A certificate and its key may be written one after the other.
                if current != loaded, current == previous {
                    loaded = current
                    kill(getpid(), SIGHUP)
                }
                previous = current
            }
        }
    }

    private static func versions(of paths: [String]) -> [String] {
        paths.flatMap { path in
            let entries = try? FileManager.default.contentsOfDirectory(atPath: path)
            return entries?.sorted().map { path + "/" + $0 } ?? [path]
        }
        .map { file in
            var status = stat()
            guard stat(file, &status) == 0 else { return file }
            let time = status.st_mtim
            return "\(file) \(status.st_ino) \(status.st_size) \(time.tv_sec) \(time.tv_nsec)"
        }
    }
}
