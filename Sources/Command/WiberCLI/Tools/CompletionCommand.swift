import ArgumentParser
import WiberTerminal

/// The command `wiber completion`.
struct CompletionCommand: ParsableCommand {
    enum ShellName: String, CaseIterable, ExpressibleByArgument {
        case bash, zsh, fish
    }

    static let configuration = CommandConfiguration(
        commandName: "completion",
        abstract: "Print a tab completion script for bash, zsh or fish.",
        discussion: """
            Examples:
              source <(wiber completion bash)
              wiber completion zsh > "${fpath[1]}/_wiber"
              wiber completion fish > ~/.config/fish/completions/wiber.fish
            """
    )
    @Argument(help: "The shell.") var shell: ShellName

    func run() {
        switch shell {
        case .bash: Terminal.say(Wiber.completionScript(for: .bash))
        case .zsh: Terminal.say(Wiber.completionScript(for: .zsh))
        case .fish: Terminal.say(Wiber.completionScript(for: .fish))
        }
    }
}
