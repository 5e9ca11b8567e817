import Foundation
import Glibc
import WiberNodeClient

/// Reads lines from a terminal, with editing, history and completion.
///
/// Piped input is read without editing.
struct LineEditor {
    private static let historyMax = 1_000

    private let prompt: String
    private let completion: Completion
    private let connection: Connection
    private let historyPath: String
    private var history: [String]
    private var keys = KeyReader()

    init(prompt: String, completion: Completion, waitsOn connection: Connection) {
        self.prompt = prompt
        self.completion = completion
        self.connection = connection
        historyPath = NSHomeDirectory() + "/.wiber_history"
        let text = (try? String(contentsOfFile: historyPath, encoding: .utf8)) ?? ""
        history = text.split(separator: "\n").suffix(Self.historyMax).map(String.init)
    }

    /// Reads the next line; `nil` at the end of the input.
    ///
    /// `whileIdle` is called when the server sends data during editing.
    ///
    /// - Throws: the error of `whileIdle`, such as a closed connection.
    mutating func read(whileIdle: () throws -> Void) throws -> String? {
        guard isatty(STDIN_FILENO) == 1 else { return readLine(strippingNewline: true) }
        var saved = termios()
        tcgetattr(STDIN_FILENO, &saved)
        var raw = saved
        raw.c_lflag &= ~tcflag_t(ICANON | ECHO | ISIG | IEXTEN)
        raw.c_iflag &= ~tcflag_t(IXON | ICRNL)
        tcsetattr(STDIN_FILENO, TCSANOW, &raw)
        defer { tcsetattr(STDIN_FILENO, TCSANOW, &saved) }
        var line = EditedLine()
        var historyIndex = history.count
        draw(line)
        while true {
            guard let key = try nextKey(whileIdle, line) else { return nil }
            switch key {
            case .enter:
                write("\r\n")
                remember(line.text)
                return line.text
            case .end where line.text.isEmpty, .interrupt where line.text.isEmpty:
                write("\r\n")
                return nil
            case .interrupt: line = EditedLine()
            case .tab: complete(&line)
            case .up where historyIndex > 0:
                historyIndex -= 1
                line = EditedLine(text: history[historyIndex])
            case .down where historyIndex < history.count:
                historyIndex += 1
                line = EditedLine(text: historyIndex < history.count ? history[historyIndex] : "")
            case .redraw: write("\u{1B}[H\u{1B}[2J")
            case .up, .down: break
            case .left, .right, .home, .last, .backspace, .delete, .end, .cutLine, .cutRest,
                .cutWord, .character:
                line.apply(key)
            }
            draw(line)
        }
    }

    private mutating func nextKey(_ whileIdle: () throws -> Void, _ line: EditedLine) throws -> Key?
    {
        while true {
            var polls = [pollfd(fd: STDIN_FILENO, events: Int16(POLLIN), revents: 0)]
            let hasServerData = connection.hasLine || connection.canRead(within: 0)
            if Glibc.poll(&polls, 1, hasServerData ? 0 : 100) > 0 {
                var byte: UInt8 = 0
                guard Glibc.read(STDIN_FILENO, &byte, 1) == 1 else { return nil }
                if let key = keys.key(byte) { return key }
            } else if hasServerData {
                write("\r\u{1B}[K")
                try whileIdle()
                draw(line)
            }
        }
    }

    private func complete(_ line: inout EditedLine) {
        let found = completion.lines(for: line.text)
        let shared = Completion.shared(found)
        if shared.count > line.text.count || found.count == 1 {
            line = EditedLine(text: shared)
        } else if found.count > 1 {
            write("\r\n" + found.joined(separator: "  ") + "\r\n")
        }
    }

    /// Shows the part of the line around the cursor that fits.
    private func draw(_ line: EditedLine) {
        var size = winsize()
        let isKnown = ioctl(STDOUT_FILENO, UInt(TIOCGWINSZ), &size) == 0 && size.ws_col > 0
        let (text, behind) = line.window(
            width: Int(isKnown ? size.ws_col : 80) - prompt.count - 1
        )
        write("\r\u{1B}[K" + prompt + text + (behind > 0 ? "\u{1B}[\(behind)D" : ""))
    }

    private func write(_ text: String) {
        try? FileHandle.standardOutput.write(contentsOf: Data(text.utf8))
    }

    private mutating func remember(_ text: String) {
        guard !text.isEmpty, text != history.last else { return }
        // The history file must not contain passwords.
        guard !text.drop(while: \.isWhitespace).uppercased().hasPrefix("AUTH") else { return }
        history.append(text)
        history = Array(history.suffix(Self.historyMax))
        let data = Data((history.joined(separator: "\n") + "\n").utf8)
        try? data.write(to: URL(filePath: historyPath), options: .atomic)
    }
}
