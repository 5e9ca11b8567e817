import Foundation

/// Counts the heap allocations of one node, through a preloaded library.
struct AllocationCounter {
    /// The library calls glibc's allocator by its internal names, because `dlsym` itself allocates.
    private static let source = """
        #include <errno.h>
        #include <fcntl.h>
        #include <stdlib.h>
        #include <sys/mman.h>

        void *__libc_malloc(size_t), *__libc_calloc(size_t, size_t);
        void *__libc_realloc(void *, size_t), *__libc_memalign(size_t, size_t);

        static long long *count;

        __attribute__((constructor)) static void map(void) {
            int file = open(getenv("ALLOCATION_COUNT"), O_RDWR | O_CLOEXEC);
            count = mmap(0, 8, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
            if (count == MAP_FAILED) abort();
        }

        static void *counted(void *memory) {
            if (count) __atomic_fetch_add(count, 1, __ATOMIC_RELAXED);
            return memory;
        }

        void *malloc(size_t size) { return counted(__libc_malloc(size)); }
        void *calloc(size_t items, size_t size) { return counted(__libc_calloc(items, size)); }
        void *realloc(void *old, size_t size) { return counted(__libc_realloc(old, size)); }
        void *memalign(size_t align, size_t size) { return counted(__libc_memalign(align, size)); }
        void *aligned_alloc(size_t align, size_t size) { return memalign(align, size); }

        int posix_memalign(void **memory, size_t align, size_t size) {
            *memory = memalign(align, size);
            return *memory ? 0 : ENOMEM;
        }

        """

    /// The file that the node has mapped, and that holds the count.
    private let file: URL

    /// Takes effect when the node is started next.
    init(_ node: Node, in cluster: Cluster) throws {
        let library = cluster.folder.appending(path: "\(node.id)-allocations.so").path
        let compiler = try Command.run(
            ["gcc", "-shared", "-fPIC", "-xc", "-", "-o", library],
            input: Self.source
        )
        guard compiler.isSuccess else { throw ToolFailed(command: "gcc", text: compiler.errors) }
        file = cluster.folder.appending(path: "\(node.id).allocations")
        try Data(count: 8).write(to: file)
        node.launcher = ["/usr/bin/env", "LD_PRELOAD=\(library)", "ALLOCATION_COUNT=\(file.path)"]
    }

    /// The number of allocations since the node started.
    func count() throws -> Int {
        try Data(contentsOf: file).withUnsafeBytes { $0.loadUnaligned(as: Int.self) }
    }
}
