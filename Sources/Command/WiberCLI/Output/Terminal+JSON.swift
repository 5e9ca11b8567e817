import WiberManagementAPI
import WiberTerminal

extension Terminal {
    static func printJSON(_ document: some Document) {
        say(String(decoding: document.json, as: UTF8.self))
    }
}
