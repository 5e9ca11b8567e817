import Foundation
import Glibc

/// Steps the wall clock of one running node, through a preloaded library.
///
/// The library also reports the kernel as unsynchronized, so that the tests do not depend on the
/// machine's NTP daemon.
final class FakeClock {
    private static let source = """
        #define _GNU_SOURCE
        #include <dlfcn.h>
        #include <fcntl.h>
        #include <stdlib.h>
        #include <sys/mman.h>
        #include <sys/timex.h>
        #include <time.h>

        static const volatile long long *offset;
        static int (*next)(clockid_t, struct timespec *);

        __attribute__((constructor)) static void map(void) {
            offset = mmap(0, 8, PROT_READ, MAP_SHARED, open(getenv("FAKE_CLOCK"), O_RDONLY), 0);
        }

        int clock_gettime(clockid_t clock, struct timespec *time) {
            if (!next) next = dlsym(RTLD_NEXT, "clock_gettime");
            int result = next(clock, time);
            if (clock != CLOCK_REALTIME || !offset) return result;
            long long sum = time->tv_sec * 1000000000LL + time->tv_nsec + *offset * 1000000;
            time->tv_sec = sum / 1000000000;
            time->tv_nsec = sum % 1000000000;
            return result;
        }

        int adjtimex(struct timex *state) {
            state->status = STA_UNSYNC;
            return TIME_ERROR;
        }

        """

    /// The offset in milliseconds, in memory that the node shares.
    private let shared: UnsafeMutableRawPointer

    /// Takes effect when the node is started next.
    init(_ node: Node, in cluster: Cluster) throws {
        let library = cluster.folder.appending(path: "fake-clock.so").path
        if !FileManager.default.fileExists(atPath: library) {
            let compiler = try Command.run(
                ["clang", "-shared", "-fPIC", "-xc", "-", "-o", library],
                input: Self.source
            )
            guard compiler.isSuccess else {
                throw ToolFailed(command: "clang", text: compiler.errors)
            }
        }
        let file = cluster.folder.appending(path: "\(node.id).clock")
        try Data(count: 8).write(to: file)
        let descriptor = open(file.path, O_RDWR | O_CLOEXEC)
        guard descriptor >= 0 else { throw SystemError(call: "open \(file.path)") }
        defer { close(descriptor) }
        guard let memory = mmap(nil, 8, PROT_READ | PROT_WRITE, MAP_SHARED, descriptor, 0),
            Int(bitPattern: memory) != -1
        else { throw SystemError(call: "mmap \(file.path)") }
        shared = memory
        node.launcher = ["/usr/bin/env", "LD_PRELOAD=\(library)", "FAKE_CLOCK=\(file.path)"]
    }

    deinit { munmap(shared, 8) }

    /// Sets how far the node's clock is ahead of the true time, to the millisecond.
    func set(_ offset: Duration) {
        shared.storeBytes(of: Int64((offset.seconds * 1_000).rounded()), as: Int64.self)
    }
}

extension Cluster {
    /// A running, synchronized cluster, and the clock of each node.
    static func withFakeClocks(
        nodes count: Int,
        _ settings: String
    ) throws -> (cluster: Cluster, clocks: [FakeClock]) {
        let cluster = try Cluster(nodes: count, more: settings + "\n")
        let clocks = try cluster.nodes.map { try FakeClock($0, in: cluster) }
        try cluster.startAll()
        try cluster.waitUntilSynchronized()
        return (cluster, clocks)
    }
}
