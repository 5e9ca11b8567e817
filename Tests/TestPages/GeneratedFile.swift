import Foundation

/// A file of the project that a test generates, as a whole or in parts.
///
/// If `WIBER_REWRITE` is set, a check updates the file instead of failing.
package struct GeneratedFile {
    private struct Problem: Error, CustomStringConvertible {
        let description: String
    }

    private static let root = URL(filePath: #filePath).resolvingSymlinksInPath()
        .deletingLastPathComponent().deletingLastPathComponent().deletingLastPathComponent()

    private let path: String
    private var url: URL { Self.root.appending(path: path) }

    /// Names a file by its path from the project's root.
    package init(_ path: String) { self.path = path }

    /// Names a page in `docs/reference`.
    package init(reference name: String) { path = "docs/reference/\(name)" }

    /// Throws unless the file has exactly this text.
    package func check(_ text: String) throws {
        if ProcessInfo.processInfo.environment["WIBER_REWRITE"] != nil {
            try Data(text.utf8).write(to: url, options: .atomic)
        }
        guard try String(contentsOf: url, encoding: .utf8) == text else {
            throw Problem(description: "\(path) is stale. Rerun with WIBER_REWRITE=1.")
        }
    }

    /// Throws unless a Markdown page has exactly these parts, whose texts end with a newline.
    ///
    /// A part lies between the lines `<!-- begin: generated NAME -->` and
    /// `<!-- end: generated NAME -->`. One call must give all parts of the page, because tests run
    /// in parallel.
    package func check(parts: [String: String]) throws {
        let start = "<!-- begin: generated "
        let pieces = try String(contentsOf: url, encoding: .utf8).components(separatedBy: start)
        var page = pieces[0]
        var missing = parts
        for piece in pieces.dropFirst() {
            let name = piece.components(separatedBy: " -->")[0]
            guard let text = missing.removeValue(forKey: name) else {
                throw Problem(description: "\(path) has an unknown or repeated part: \(name).")
            }
            guard let end = piece.range(of: "<!-- end: generated \(name) -->") else {
                throw Problem(description: "The part \(name) of \(path) has no end.")
            }
            page += "\(start)\(name) -->\n\n\(text)\n\(piece[end.lowerBound...])"
        }
        guard missing.isEmpty else {
            throw Problem(description: "Mark these parts in \(path): \(missing.keys.sorted()).")
        }
        try check(page)
    }
}
