import Foundation

/// The release artifacts: those in `WIBER_PACKAGES`, or else a quick build of the binary under test.
///
/// A test process builds them once.
enum Artifacts {
    static func folder() throws -> URL { try built.get() }

    /// The artifact whose name ends with `suffix`.
    static func file(_ suffix: String) throws -> URL {
        let folder = try folder()
        let names = try FileManager.default.contentsOfDirectory(atPath: folder.path)
            .filter { $0.hasSuffix(suffix) }
        guard names.count == 1 else {
            throw ToolFailed(command: folder.path, text: "expected one *\(suffix), found \(names)")
        }
        return folder.appending(path: names[0])
    }

    private static let temporary = Leftovers.newFolder()

    private static let built = Result<URL, any Error> {
        if let path = ProcessInfo.processInfo.environment["WIBER_PACKAGES"] {
            return URL(filePath: path).absoluteURL
        }
        let script = Settings.projectRoot.appending(path: "packaging/build").path
        let command = [script, "--fast", try Settings.binary(), temporary.path]
        atexit { try? FileManager.default.removeItem(at: Artifacts.temporary) }
        let build = try Command.run(command, within: .seconds(600))
        guard build.isSuccess else { throw ToolFailed(command: script, text: build.errors) }
        return temporary
    }
}
