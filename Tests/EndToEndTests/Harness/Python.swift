import Foundation

/// Builds the commands that run Python.
///
/// `Tests/Python/README.md` describes the scripts.
enum Python {
    /// The interpreter that has the packages of `Tests/Python/requirements.txt`.
    static let interpreter = Settings.projectRoot.appending(path: ".venv/bin/python").path
    /// The interpreter for scripts that need only the standard library.
    static let systemInterpreter = "/usr/bin/python3"

    /// The command that runs a module, such as `wibertests.mqtt.clients`, in any directory.
    static func script(_ module: String, interpreter: String = Python.interpreter) -> [String] {
        command(interpreter) + ["-m", module]
    }

    /// The command that runs the text of a program.
    static func program(_ text: String) -> [String] {
        command(interpreter) + ["-c", text]
    }

    /// `env` executes the interpreter in its own process, so signals reach the script.
    private static func command(_ interpreter: String) -> [String] {
        let root = Settings.projectRoot.path
        let searchPath = "PYTHONPATH=\(root)/Tests/Python:\(root)/Benchmarks"
        return ["/usr/bin/env", searchPath, interpreter, "-B"]
    }
}
