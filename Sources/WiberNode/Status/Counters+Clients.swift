extension Counters {
    /// The metrics of client connections, of which `connections` are open.
    func clientMetrics(connections: Int) -> [Metric] {
        func counter(_ name: String, _ help: String, _ value: UInt64) -> Metric {
            Metric(name: name, help: help, kind: .counter, labels: [], value: Double(value))
        }
        return [
            Metric(
                name: "wiber_client_connections",
                help: "Open client connections.",
                kind: .gauge,
                labels: [],
                value: Double(connections)
            ),
            counter(
                "wiber_max_connections_refusals_total",
                "Client connections refused because of max_connections.",
                connectionsRefused
            ),
            counter(
                "wiber_client_connections_total",
                "Client connections accepted.",
                connectionsOpened
            ),
            counter(
                "wiber_client_bytes_received_total",
                "Bytes received from clients.",
                clientBytesReceived
            ),
            counter(
                "wiber_client_bytes_sent_total",
                "Bytes sent to clients.",
                clientBytesSent
            ),
            counter("wiber_requests_total", "Client requests received.", requests),
            counter("wiber_bad_requests_total", "Malformed request lines.", badRequests),
            counter(
                "wiber_slow_consumers_total",
                "Clients disconnected for reading too slowly.",
                slowReaders
            ),
            counter(
                "wiber_stale_connections_total",
                "Clients disconnected for not answering PING.",
                staleConnections
            ),
            counter(
                "wiber_reading_pauses_total",
                "Times that reading from a client was paused for backpressure.",
                readingPauses
            ),
        ]
    }
}
