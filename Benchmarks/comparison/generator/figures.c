// Collects the measurements of a run, and prints them as JSON. Latencies are in microseconds.
#include <stdio.h>
#include <stdlib.h>

#include "generator.h"

enum { SECONDS_MAX = 3600, LATENCIES_MAX = 10000000 };

static long stored_in_second[SECONDS_MAX], latency_count;
static double *latencies, last_stored_at, first_span_ended_at, last_span_began_at;

bool figures_time_deliveries(void) { return options.workers && options.rate; }

bool figures_time_acknowledgements(void) {
    return !options.workers && (options.rate || options.connections * options.window == 1);
}

// The system provides the pages only when they are used.
void figures_prepare(void) {
    if (figures_time_deliveries() || figures_time_acknowledgements())
        latencies = allocate(LATENCIES_MAX, sizeof *latencies);
}

void figures_note_stored(void) {
    last_stored_at = progress.received_at;
    long second = last_stored_at - progress.started_at;
    if (second < SECONDS_MAX) stored_in_second[second]++;
    if (progress.stored == options.span) first_span_ended_at = last_stored_at;
    if (progress.stored == options.messages - options.span) last_span_began_at = last_stored_at;
}

void figures_note_latency(double due_at) {
    if (latency_count < LATENCIES_MAX) latencies[latency_count++] = progress.received_at - due_at;
}

static int ascending(const void *left, const void *right) {
    return (*(double *)left > *(double *)right) - (*(double *)left < *(double *)right);
}

static void print_rate(const char *name, long count, double seconds) {
    if (seconds > 0) printf(",\"%s\":%f", name, count / seconds);
}

// Only whole seconds count in which the publishers were still sending.
static void print_worst_second(double duration) {
    long seconds = duration < options.seconds ? duration : options.seconds;
    long worst = stored_in_second[0];
    for (long second = 1; second < seconds && second < SECONDS_MAX; second++)
        if (stored_in_second[second] < worst) worst = stored_in_second[second];
    if (seconds > 0) printf(",\"worst\":%ld", worst);
}

void figures_print(void) {
    double duration = now() - progress.started_at;
    if (options.warm_up) {
        printf("{\"steady\":%f,\"steady_seconds\":%f}\n", (progress.stored - progress.warmed) / duration, duration);
        return;
    }
    printf("{\"messages\":%ld,\"duplicates\":%ld,\"failed\":%ld", progress.stored, progress.duplicates,
           progress.sent - progress.stored);
    // The publishers of a run with workers finish before the run does.
    print_rate("rate", progress.stored, options.workers ? last_stored_at - progress.started_at : duration);
    if (options.workers) print_rate("processed", progress.delivered, duration);
    if (options.backlog) print_rate("drain_rate", options.backlog, progress.drained_at - progress.started_at);
    if (options.flow) printf(",\"granted\":%ld", progress.granted);
    print_worst_second(duration);
    if (options.span && progress.stored == options.messages) {
        print_rate("first", options.span, first_span_ended_at - progress.started_at);
        print_rate("last", options.span, last_stored_at - last_span_began_at);
    }
    if (latency_count) {
        qsort(latencies, latency_count, sizeof *latencies, ascending);
        printf(",\"p50\":%f,\"p99\":%f,\"p99.9\":%f", latencies[latency_count / 2] * 1e6,
               latencies[latency_count * 99 / 100] * 1e6, latencies[latency_count * 999 / 1000] * 1e6);
    }
    puts("}");
}
