import WiberCLI

await runCommandLine()
