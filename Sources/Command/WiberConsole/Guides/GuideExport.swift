package import Foundation
import WiberGuides
import WiberSim

/// Writes the stories as static pages, which work without a server.
package enum GuideExport {
    /// Why the pages were not written.
    package struct Failure: Error, CustomStringConvertible {
        /// An error message with the cause and the remedy.
        package let description: String
    }

    /// Runs every story, and writes `index.html` and the three files that it loads.
    ///
    /// Creates the directory if necessary, and replaces files of the same names.
    package static func write(to directory: URL) throws(Failure) {
        guard let script = ConsoleAssets.script, let style = ConsoleAssets.style else {
            throw Failure(
                description: "Cannot export the guides: this binary was built without the console."
                    + " Run `./dev build` in the source directory."
            )
        }
        let files = [
            ("stories.js", try stories()), ("console.js", script), ("console.css", style),
            ("index.html", Array(ConsoleAssets.page(extraScript: "stories.js").utf8)),
        ]
        do {
            try FileManager.default.createDirectory(
                at: directory,
                withIntermediateDirectories: true
            )
            for (name, bytes) in files {
                try Data(bytes).write(to: directory.appending(path: name))
            }
        } catch {
            throw Failure(
                description: "Cannot write the guides to \(directory.path):"
                    + " \(error.localizedDescription) Choose another directory."
            )
        }
    }

    private static func stories() throws(Failure) -> [UInt8] {
        var script = Array("window.wiberStories = [\n".utf8)
        for guide in Guide.allCases {
            do {
                script += try GuideScript.json(of: guide) + ",\n".utf8
            } catch {
                throw Failure(description: "Cannot export the guide \(guide.rawValue). \(error)")
            }
        }
        return script + "];\n".utf8
    }
}
