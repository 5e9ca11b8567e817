package import WiberAuth
import WiberBase

extension TLSSettings {
    /// The settings with a node's ID in place of `{node}` in each path.
    func resolved(for node: String) -> TLSSettings {
        var settings = self
        for port in [\TLSSettings.clients, \.http, \.peers, \.webSocket, \.mqtt, \.app, \.leaf] {
            settings[keyPath: port]?.certificateFile.replace("{node}", with: node)
            settings[keyPath: port]?.keyFile.replace("{node}", with: node)
            settings[keyPath: port]?.authorityFile?.replace("{node}", with: node)
        }
        return settings
    }
}

extension TLSSettings.Handshake {
    /// The end of the error message for an invalid value.
    package static let syntax = "expected true, false, auto, or a duration from 1ms to 1m"

    /// Parses the value of `handshake_first`.
    package init?(_ text: String) {
        switch text.lowercased() {
        case "true", "yes", "on": self = .first
        case "false", "no", "off": self = .afterInfo
        case "auto", "auto_fallback": self = .firstOrAfter(.milliseconds(50))
        case _:
            let delay = Instant.Span(nanoseconds: Quantities.nanoseconds(text) ?? 0)
            guard delay >= .milliseconds(1), delay <= .seconds(60) else { return nil }
            self = .firstOrAfter(delay)
        }
    }
}
