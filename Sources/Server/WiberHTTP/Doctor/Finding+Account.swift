import WiberBase

extension Finding.Text {
    /// The commands that are not limited to their user's account.
    private static let clusterCommands: Set<String> = [
        "admin", "backup", "cluster", "config", "data", "serve", "time",
    ]
    /// The commands that obey `--account`, apart from ``exceptions``; all others refuse it.
    private static let selectingCommands: Set<String> = [
        "leaf", "mqtt", "remote", "restore", "standby", "topic", "user",
    ]
    private static let exceptions: Set<String> = ["topic promote", "topic view"]

    /// Makes the commands in this text act in `account` or fail, if a user of `reader` pastes them
    /// (docs/design/monitoring.md#the-doctor).
    func scoped(to account: AccountName, for reader: AccountName) -> Self {
        guard account != reader || !account.isGlobal else { return self }
        let option: String = ShellCommand.option("--account", account).description
        var refusing: [String] = []
        // No value in a command has a backtick, and the option can precede the values.
        func scoped(_ text: String) -> String {
            text.replacing(/`wiber (([a-z]+)(?: [a-z][a-z-]*)?)/) { match -> String in
                let start = String(match.0)
                let (command, group): (String, String) = (String(match.1), String(match.2))
                guard !Self.clusterCommands.contains(group) else { return start }
                let isException: Bool = Self.exceptions.contains(command)
                if Self.selectingCommands.contains(group), !isException { return start + option }
                guard account != reader else { return start }
                let name: String = isException ? command : group
                if !refusing.contains(name) { refusing.append(name) }
                return start + option
            }
        }
        let (cause, remedy): (String, String) = (scoped(self.cause), scoped(self.remedy))
        guard !refusing.isEmpty else { return Self(title: title, cause: cause, remedy: remedy) }
        let login: String =
            " The \(Wording.list(refusing)) commands cannot select an account. Log in as a user of"
            + " account \(account), and run them without --account."
        return Self(title: title, cause: cause, remedy: remedy + login)
    }
}
