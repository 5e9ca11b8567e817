import Testing
import WiberBase

@testable import WiberServer

@Suite("Log lines")
struct LogLineTests {
    private func line(_ message: String, _ fields: [(key: String, value: String)] = []) -> LogLine {
        LogLine(time: Timestamp(0), level: "info", message: message, fields: fields)
    }

    @Test func `the text format quotes values that contain spaces`() {
        let line = line("lane ended", [("node", "n2"), ("why", "it said \"no\""), ("empty", "")])
        #expect(
            line.rendered(as: .text)
                == #"1970-01-01T00:00:00.000000000Z info lane ended node=n2 why="it said \"no\"" empty="""#
        )
    }

    @Test func `JSON begins with time, level and message`() {
        #expect(
            line("lane ended", [("node", "n2")]).rendered(as: .json)
                == #"{"time":"1970-01-01T00:00:00.000000000Z","level":"info","#
                + #""message":"lane ended","node":"n2"}"#
        )
    }

    @Test func `a line in the format of nats-server has its prefix`() {
        let time = Timestamp(1_700_000_000_123_456_789)
        let line = LogLine(time: time, level: "warning", message: "slow", fields: [("ms", "5")])
        #expect(line.rendered(as: .nats).hasSuffix("] 2023/11/14 22:13:20.123456 [WRN] slow ms=5"))
    }

    @Test(arguments: LogFormat.allCases)
    func `no field value can break the line`(format: LogFormat) {
        let evil = "a\nb\rc\u{2028}d\u{1B}[31m\u{7F}\u{85}e\"\\"
        let text = line(evil, [("why", evil)]).rendered(as: format)
        let isOneLine = text.unicodeScalars.allSatisfy {
            $0.value >= 0x20 && !(0x7F...0x9F).contains($0.value) && $0.value != 0x2028
        }
        #expect(isOneLine)
        #expect(text.contains(#"a\nb\rc\u2028d\u001b[31m\u007f\u0085e\"\\"#))
    }

    @Test func `a field cannot replace the time or the level`() {
        let text = line("m", [("level", "error"), ("time", "never")]).rendered(as: .json)
        #expect(text.contains(#""level":"info""#))
        #expect(text.contains(#""level_":"error""#) && text.contains(#""time_":"never""#))
    }
}
