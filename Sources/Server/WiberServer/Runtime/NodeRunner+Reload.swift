import Logging
import WiberConfig
import WiberHTTP
import WiberShardContext

extension NodeRunner {
    func makeConfigurationState() -> ConfigurationState {
        ConfigurationState(
            node: configuration.nodeName,
            file: file,
            path: configurationPath,
            read: readConfiguration
        )
    }

    /// Reads the file for a reload, and fits its limits to the node's memory.
    func reread(
        _ path: String,
        _ state: ConfigurationState,
        _ logger: Logger
    ) throws -> ClusterConfiguration {
        var file = try state.load(path)
        file.limits = memory.reload(file, logger)
        return file
    }
}
