import Glibc

/// A system call that failed on a path.
struct FileFailure: Error, CustomStringConvertible {
    let path: String
    let number: Int32

    init(_ path: String, number: Int32 = errno) { (self.path, self.number) = (path, number) }

    var description: String { "\(path): \(String(cString: strerror(number)))" }
}

/// Blocking calls on whole files and directories.
enum FileCalls {
    /// Reads the part of `range` that the file has.
    static func read(_ path: String, _ range: Range<Int>) throws(FileFailure) -> [UInt8] {
        let descriptor = open(path, O_RDONLY | O_CLOEXEC)
        guard descriptor >= 0 else { throw FileFailure(path) }
        defer { close(descriptor) }
        var status = stat()
        guard fstat(descriptor, &status) == 0 else { throw FileFailure(path) }
        let wanted = range.clamped(to: 0..<status.st_size).count
        var number: Int32 = 0
        let bytes = [UInt8](unsafeUninitializedCapacity: wanted) { buffer, count in
            while count < wanted, let start = buffer.baseAddress {
                let got = pread(descriptor, start + count, wanted - count, range.lowerBound + count)
                if got < 0, errno == EINTR { continue }
                if got < 0 { number = errno }
                guard got > 0 else { break }
                count += got
            }
        }
        guard number == 0 else { throw FileFailure(path, number: number) }
        return bytes
    }

    /// Reads a text file of at most 1 MiB, which may also be a pipe.
    static func text(_ path: String) throws(FileFailure) -> String {
        guard let file = fopen(path, "re") else { throw FileFailure(path) }
        defer { fclose(file) }
        var (bytes, block) = ([UInt8](), [UInt8](repeating: 0, count: 4_096))
        while feof(file) == 0 {
            let count = fread(&block, 1, 4_096, file)
            guard ferror(file) == 0 else { throw FileFailure(path) }
            guard bytes.count < 1 << 20 else { throw FileFailure(path, number: EFBIG) }
            bytes += block.prefix(Int(count))
        }
        return String(decoding: bytes, as: UTF8.self)
    }

    /// Creates a file that only its owner can read, and syncs it.
    static func create(_ path: String, _ bytes: [UInt8]) throws(FileFailure) {
        let descriptor = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0o600)
        guard descriptor >= 0 else { throw FileFailure(path) }
        defer { close(descriptor) }
        var rest = bytes[...]
        while !rest.isEmpty {
            let count = rest.withUnsafeBytes { write(descriptor, $0.baseAddress, $0.count) }
            if count < 0, errno == EINTR { continue }
            guard count > 0 else { throw FileFailure(path) }
            rest = rest.dropFirst(count)
        }
        guard fsync(descriptor) == 0 else { throw FileFailure(path) }
    }

    static func sync(folder: String) throws(FileFailure) {
        let descriptor = open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
        guard descriptor >= 0 else { throw FileFailure(folder) }
        defer { close(descriptor) }
        guard fsync(descriptor) == 0 else { throw FileFailure(folder) }
    }

    /// Lists a directory, with a `/` after the name of each directory in it.
    static func names(in folder: String) throws(FileFailure) -> [String] {
        guard let directory = opendir(folder) else { throw FileFailure(folder) }
        defer { closedir(directory) }
        var names: [String] = []
        while true {
            errno = 0
            guard let entry = readdir(directory) else { break }
            // An entry is only as long as its name, so its `d_name` must not be copied as a whole.
            let start = UnsafeRawPointer(entry) + (MemoryLayout<dirent>.offset(of: \.d_name) ?? 0)
            let name = String(cString: start.assumingMemoryBound(to: CChar.self))
            guard name != ".", name != ".." else { continue }
            let isFile = entry.pointee.d_type == DT_REG
            names.append(!isFile && isDirectory(folder + "/" + name) ? name + "/" : name)
        }
        guard errno == 0 else { throw FileFailure(folder) }
        return names
    }

    static func isDirectory(_ path: String) -> Bool {
        var status = stat()
        return stat(path, &status) == 0 && status.st_mode & S_IFMT == S_IFDIR
    }
}
