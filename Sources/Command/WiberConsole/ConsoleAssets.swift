import CConsole

/// The console's files, which `./dev` builds and the binary embeds.
package enum ConsoleAssets {
    /// `console.js`; `nil` if the binary was built without the bundle.
    package static let script = bytes(of: wiber_console_script())
    /// `console.css`; `nil` if the binary was built without the bundle.
    package static let style = bytes(of: wiber_console_style())

    /// The HTML page that loads the bundle, or build instructions if there is no bundle.
    ///
    /// `extraScript` is the name of a file that is loaded before the bundle.
    package static func page(extraScript: String? = nil) -> String {
        guard script != nil else { return document(head: "", body: missingBundle) }
        let scripts = [extraScript, "console.js"].compactMap { name in
            name.map { #"<script src="\#($0)"></script>"# }
        }
        return document(
            head: #"<link rel="stylesheet" href="console.css">"#,
            body: #"<div id="root"></div><noscript>The console needs JavaScript.</noscript>"#
                + scripts.joined()
        )
    }

    private static let missingBundle = """
        <h1>This build of Wiber has no console</h1>
        <p>Run <code>./dev up</code> or <code>./dev build</code> in the source directory.
        These commands build the console and embed it in the binary, or say what is missing.</p>
        <p>The HTTP API works without it. Try <a href="api/cluster">/api/cluster</a>.</p>
        """

    private static let icon =
        "data:image/svg+xml,%3Csvg xmlns='http://www.w3.org/2000/svg' viewBox='0 0 32 32'%3E"
        + "%3Crect width='32' height='32' rx='7' fill='%233b5bdb'/%3E%3Cpath d='M7 10l4.5 12L16"
        + " 13l4.5 9L25 10' fill='none' stroke='white' stroke-width='3' stroke-linecap='round'"
        + " stroke-linejoin='round'/%3E%3C/svg%3E"

    private static func document(head: String, body: String) -> String {
        """
        <!doctype html>
        <html lang="en">
        <head>
        <meta charset="utf-8">
        <meta name="viewport" content="width=device-width, initial-scale=1">
        <title>Wiber</title>
        <link rel="icon" href="\(icon)">
        \(head)
        </head>
        <body>\(body)</body>
        </html>

        """
    }

    private static func bytes(of file: wiber_embedded_file) -> [UInt8]? {
        file.count == 0 ? nil : Array(UnsafeBufferPointer(start: file.bytes, count: file.count))
    }
}
