/* The `shoal-sim` command: parses options, runs each seed, and prints the result. */
#include <errno.h>
#include <getopt.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/text.h"
#include "tests/sim/src/queue/queue.h"
#include "tests/sim/src/registers/trial.h"
#include "tests/sim/src/scenario/script.h"
#include "tests/sim/src/sim.h"

static const char usage[] =
    "Usage: shoal-sim [--nodes N] [--seed S | --first-seed S --seeds COUNT] [options]\n\n"
    "Simulates a cluster in virtual time, using the same core and API as the agent. Injects user "
    "writes\n"
    "and faults, and checks the system's invariants throughout.\n\n"
    "  --nodes N           number of nodes (default 5, at most 10000)\n"
    "  --seed S            random seed, which determines the whole run (default 1)\n"
    "  --first-seed S      with --seeds, the first seed\n"
    "  --seeds COUNT       run this many consecutive seeds\n"
    "  --duration SECONDS  virtual time with writes and faults (default 30)\n"
    "  --loss PERCENT      constant datagram loss (default 1)\n"
    "  --faults KINDS      swarm (a random subset, the default), all, none, or a list of\n"
    "                      "
    "loss,duplicate,reorder,partition,one-way,bridge,flap,stall,clock,drift,\n"
    "                      "
    "slow-disk,full-disk,crash,power,lost-disk,restart,all-restart,mass-start,versions,\n"
    "                      slow-cpu,slow-sync\n"
    "  --no-faults         same as --faults none\n"
    "  --nat COUNT         put each of the last COUNT nodes behind a NAT router\n"
    "  --temporary COUNT   make the last COUNT nodes temporary; with --blips, only they fail\n"
    "  --distance MS       delay each packet of those nodes, or else of the last node\n"
    "  --liar              add a malicious node that forges records and accusations\n"
    "  --writes COUNT      limit user writes (default: one every 0.3 to 3 s)\n"
    "  --run-once          create only Pods and CronJobs that must not run twice\n"
    "  --admission         let an unreliable webhook mutate all pods\n"
    "  --replicas          create only replicated volumes, and make their nodes fail\n"
    "  --slow              make disks and CPUs slow, and check that no pod with a lease stops\n"
    "  --cron-runs COUNT   run a CronJob COUNT times without faults and check for leaks\n"
    "  --cron-forbids      with --cron-runs, use concurrencyPolicy Forbid instead of Allow\n"
    "  --linger            a quarter of the pods ignore SIGTERM for up to 6 s\n"
    "  --csi               run workloads whose volumes belong to CSI drivers\n"
    "  --on-demand         send requests to a Deployment that scales to zero\n"
    "  --cards             pack pods of two namespaces onto shared GPUs\n"
    "  --models            send requests to more models than there are GPUs\n"
    "  --gangs             run gangs of several priorities, and make their ranks fail\n"
    "  --blips             check that short disturbances do no harm, and that deaths heal in time\n"
    "  --queue             let Jobs wait in a full cluster of at most 8 nodes\n"
    "  --edits             edit workloads and nodes during the faults, and leave rollouts stuck\n"
    "  --rollouts          kill the coordinator at each step of a rollout, and partition others\n"
    "  --history           let clients race for a few objects, and check that no write is lost\n"
    "  --no-api            run only the cores, and let users write to them directly\n"
    "  --any-wording       do not require `shoal why` to name a reservation in its usual words\n"
    "  --scenario FILE     run the scenario in FILE (docs/development/simulator.md), once per "
    "seed\n"
    "  --csv FILE          write all measurements: seed, virtual ms, line, name, value\n"
    "  --svg FILE          plot live members and latencies for the last seed\n"
    "  --no-shrink         do not search for a smaller failing run\n"
    "  --trace             print every event\n"
    "  --quiet             do not print seeds that pass\n\n"
    "Exit status: 0 success, 1 invariant violated (a replay command is printed), 2 usage error.\n";

struct command {
    struct sim_options options;
    uint64_t seeds_count;
    bool swarm, quiet, no_shrink;
    const char *svg_path;
};

static bool parse_number(const char *text, uint64_t max, uint64_t *ret_number)
{
    char *end = NULL;
    unsigned long long number = strtoull(text, &end, 10);
    if (text[0] < '0' || text[0] > '9' || *end != '\0' || number > max)
        return false;
    *ret_number = number;
    return true;
}

static int bad_value(const char *option, const char *value)
{
    fprintf(stderr,
            "shoal-sim: --%s: '%s' is not a number in the allowed range; see shoal-sim --help\n",
            option, value);
    return 2;
}

enum option_id {
    NODES = 1,
    SEED,
    SEEDS,
    DURATION,
    LOSS,
    CRON_RUNS,
    NAT,
    TEMPORARY,
    DISTANCE,
    WRITES,
    FAULTS,
    NO_FAULTS,
    LIAR,
    RUN_ONCE,
    ADMISSION,
    REPLICAS,
    SLOW,
    CRON_FORBIDS,
    LINGER,
    CSI,
    ON_DEMAND,
    MODELS,
    CARDS,
    GANGS,
    BLIPS,
    QUEUE,
    EDITS,
    ROLLOUTS,
    HISTORY,
    NO_API,
    ANY_WORDING,
    NO_SHRINK,
    SCENARIO,
    CSV,
    SVG,
    TRACE,
    QUIET,
    HELP
};

static const struct option long_options[] = {
    {"nodes", required_argument, NULL, NODES},
    {"seed", required_argument, NULL, SEED},
    {"first-seed", required_argument, NULL, SEED},
    {"seeds", required_argument, NULL, SEEDS},
    {"duration", required_argument, NULL, DURATION},
    {"loss", required_argument, NULL, LOSS},
    {"writes", required_argument, NULL, WRITES},
    {"faults", required_argument, NULL, FAULTS},
    {"nat", required_argument, NULL, NAT},
    {"temporary", required_argument, NULL, TEMPORARY},
    {"distance", required_argument, NULL, DISTANCE},
    {"liar", no_argument, NULL, LIAR},
    {"run-once", no_argument, NULL, RUN_ONCE},
    {"admission", no_argument, NULL, ADMISSION},
    {"replicas", no_argument, NULL, REPLICAS},
    {"slow", no_argument, NULL, SLOW},
    {"cron-runs", required_argument, NULL, CRON_RUNS},
    {"cron-forbids", no_argument, NULL, CRON_FORBIDS},
    {"linger", no_argument, NULL, LINGER},
    {"csi", no_argument, NULL, CSI},
    {"on-demand", no_argument, NULL, ON_DEMAND},
    {"models", no_argument, NULL, MODELS},
    {"cards", no_argument, NULL, CARDS},
    {"gangs", no_argument, NULL, GANGS},
    {"blips", no_argument, NULL, BLIPS},
    {"queue", no_argument, NULL, QUEUE},
    {"edits", no_argument, NULL, EDITS},
    {"rollouts", no_argument, NULL, ROLLOUTS},
    {"history", no_argument, NULL, HISTORY},
    {"scenario", required_argument, NULL, SCENARIO},
    {"csv", required_argument, NULL, CSV},
    {"svg", required_argument, NULL, SVG},
    {"no-api", no_argument, NULL, NO_API},
    {"any-wording", no_argument, NULL, ANY_WORDING},
    {"no-shrink", no_argument, NULL, NO_SHRINK},
    {"no-faults", no_argument, NULL, NO_FAULTS},
    {"trace", no_argument, NULL, TRACE},
    {"quiet", no_argument, NULL, QUIET},
    {"help", no_argument, NULL, HELP},
    {NULL, 0, NULL, 0},
};

static FILE *open_output(const char *path)
{
    FILE *file = fopen(path, "we");
    if (file == NULL)
        fprintf(stderr, "shoal-sim: cannot write %s: %s\n", path, strerror(errno));
    else
        (void)setvbuf(file, NULL, _IOLBF, 0); /* Shows the progress of a long run. */
    return file;
}

static int bad_faults(const char *value)
{
    fprintf(stderr,
            "shoal-sim: --faults: '%s' is not swarm, all, none or a list of kinds; see "
            "shoal-sim --help\n",
            value);
    return 2;
}

static bool parse_faults(struct command *command, const char *text)
{
    uint32_t faults = 0;
    command->swarm = string_equal(text, "swarm");
    if (command->swarm || string_equal(text, "all") || string_equal(text, "none")) {
        command->options.faults = text[0] == 'n' ? 0 : SIM_FAULTS_ALL;
        return true;
    }
    while (*text != '\0') {
        size_t length = strcspn(text, ",");
        int kind = 0;
        while (kind < SIM_FAULTS_COUNT &&
               (strlen(sim_fault_name((enum sim_fault)kind)) != length ||
                strncmp(sim_fault_name((enum sim_fault)kind), text, length) != 0))
            kind++;
        if (kind == SIM_FAULTS_COUNT)
            return false;
        faults |= UINT32_C(1) << kind;
        text += length + (text[length] == ',');
    }
    command->options.faults = faults;
    return faults != 0;
}

static int take_number(struct command *command, int id, const char *value)
{
    uint64_t number = 0;
    const char *name = "";
    for (const struct option *option = long_options; option->name != NULL; option++)
        if (option->val == id)
            name = option->name;
    static const uint64_t limits[] = {
        [NODES] = SIM_NODES_MAX,  [SEED] = UINT64_MAX, [SEEDS] = UINT64_MAX,
        [DURATION] = 86400,       [LOSS] = 100,        [WRITES] = UINT32_MAX,
        [CRON_RUNS] = UINT32_MAX, [NAT] = 100,         [TEMPORARY] = 100,
        [DISTANCE] = 10000};
    if (!parse_number(value, limits[id], &number))
        return bad_value(name, value);
    switch (id) {
    case NODES:
        command->options.nodes = (uint32_t)number;
        return number > 0 ? -1 : bad_value(name, value);
    case SEED:
        command->options.seed = number;
        return -1;
    case SEEDS:
        command->seeds_count = number;
        return -1;
    case DURATION:
        command->options.duration_ms = (uint32_t)number * 1000;
        return -1;
    case LOSS:
        command->options.loss_ppm = (uint32_t)number * 10000;
        return -1;
    case TEMPORARY:
        command->options.temporary_count = (uint32_t)number;
        return -1;
    case NAT:
        command->options.nat_count = (uint32_t)number;
        return -1;
    case DISTANCE:
        command->options.distance_ms = (uint32_t)number;
        return -1;
    case CRON_RUNS:
        command->options.cron_runs = (uint32_t)number;
        return number > 0 ? -1 : bad_value(name, value);
    default:
        ASSERT(id == WRITES);
        command->options.writes_max = (uint32_t)number;
        return -1;
    }
}

/* Returns the field that an option sets to true, or NULL. */
static bool *flag_of(struct command *command, int id)
{
    bool *const flags[] = {
        [LIAR] = &command->options.liar,           [ADMISSION] = &command->options.admission,
        [RUN_ONCE] = &command->options.run_once,   [CSI] = &command->options.csi,
        [ON_DEMAND] = &command->options.on_demand, [MODELS] = &command->options.models,
        [EDITS] = &command->options.edits,         [GANGS] = &command->options.gangs,
        [QUEUE] = &command->options.queue,         [REPLICAS] = &command->options.replicas,
        [SLOW] = &command->options.slow,           [CRON_FORBIDS] = &command->options.cron_forbids,
        [LINGER] = &command->options.linger,       [NO_API] = &command->options.no_api,
        [NO_SHRINK] = &command->no_shrink,         [HISTORY] = &command->options.history,
        [TRACE] = &command->options.trace,         [QUIET] = &command->quiet,
        [BLIPS] = &command->options.blips,         [ROLLOUTS] = &command->options.rollouts,
        [CARDS] = &command->options.cards,         [ANY_WORDING] = &command->options.any_wording,
    };
    return (size_t)id < ARRAY_LENGTH(flags) ? flags[id] : NULL;
}

/* Applies one option. Returns -1 to continue, otherwise the exit status. */
static int take_option(struct command *command, int id, const char *value)
{
    bool *flag = flag_of(command, id);
    if (flag != NULL) {
        *flag = true;
        return -1;
    }
    if (id >= NODES && id <= WRITES)
        return take_number(command, id, value);
    switch (id) {
    case FAULTS:
        return parse_faults(command, value) ? -1 : bad_faults(value);
    case NO_FAULTS:
        return parse_faults(command, "none") ? -1 : 2;
    case SCENARIO:
        command->options.script = script_load(value);
        return command->options.script != NULL ? -1 : 2;
    case CSV:
        command->options.csv = open_output(value);
        return command->options.csv != NULL ? -1 : 2;
    case SVG:
        command->svg_path = value;
        return -1;
    case HELP:
        fputs(usage, stdout);
        return 0;
    default:
        fputs("see shoal-sim --help\n", stderr);
        return 2;
    }
}

static void print_faults(uint32_t faults)
{
    const char *comma = "";
    if (faults == 0)
        fputs("none", stdout);
    for (int i = 0; i < SIM_FAULTS_COUNT; i++)
        if ((faults >> i & 1) != 0) {
            printf("%s%s", comma, sim_fault_name((enum sim_fault)i));
            comma = ",";
        }
}

static void print_replay(const struct sim_options *options)
{
    printf("replay: shoal-sim --nodes %" PRIu32 " --seed %" PRIu64 " --duration %" PRIu32
           " --loss %" PRIu32 " --faults ",
           options->nodes, options->seed, options->duration_ms / 1000, options->loss_ppm / 10000);
    print_faults(options->faults);
    if (options->writes_max != UINT32_MAX)
        printf(" --writes %" PRIu32, options->writes_max);
    if (options->nat_count > 0 || options->distance_ms > 0)
        printf(" --nat %" PRIu32 " --distance %" PRIu32, options->nat_count, options->distance_ms);
    if (options->temporary_count > 0)
        printf(" --temporary %" PRIu32, options->temporary_count);
    if (options->admission)
        fputs(" --admission", stdout);
    if (options->run_once)
        fputs(" --run-once", stdout);
    if (options->replicas)
        fputs(" --replicas", stdout);
    if (options->slow)
        fputs(" --slow", stdout);
    if (options->csi)
        fputs(" --csi", stdout);
    if (options->cards)
        fputs(" --cards", stdout);
    if (options->models)
        fputs(" --models", stdout);
    if (options->on_demand)
        fputs(" --on-demand", stdout);
    if (options->gangs)
        fputs(" --gangs", stdout);
    if (options->queue)
        fputs(" --queue", stdout);
    if (options->edits)
        fputs(" --edits", stdout);
    if (options->history)
        fputs(" --history", stdout);
    if (options->no_api)
        fputs(" --no-api", stdout);
    fputs(options->any_wording ? " --any-wording" : "", stdout);
    fputs(options->blips ? " --blips" : "", stdout);
    fputs(options->rollouts ? " --rollouts" : "", stdout);
    fputs(options->linger ? " --linger" : "", stdout);
    fputs(options->liar ? " --liar --no-shrink --trace\n" : " --no-shrink --trace\n", stdout);
}

static void print_broken(const struct sim_options *options, const struct sim_result *result)
{
    fputs(result->details, stdout);
    printf("seed %" PRIu64 ": BROKEN at %" PRIu64 ".%03" PRIu64 " s: %s\n", options->seed,
           result->at_ms / 1000, result->at_ms % 1000, result->invariant);
    print_replay(options);
}

static void print_held(const struct sim_options *options, const struct sim_result *result)
{
    printf("seed %" PRIu64 ": held: %" PRIu32 " nodes, %" PRIu64 " s virtual, %" PRIu64
           " steps, %" PRIu64 " faults, %" PRIu64 " requests, %" PRIu64 " writes, %" PRIu64
           " pods, %" PRIu64 " datagrams, settled in %" PRIu64 " s, trace %016" PRIx64 "\n",
           options->seed, options->nodes, result->virtual_ms / 1000, result->steps, result->faults,
           result->requests, result->writes_acknowledged, result->pods_started, result->datagrams,
           result->settled_ms / 1000, result->trace_hash);
}

/* Runs one seed in this process, so that its measurements are available for reports and plots. */
static bool run_measured(const struct command *command, struct sim_options options)
{
    struct sim_result result;
    if (command->svg_path != NULL && (options.svg = open_output(command->svg_path)) == NULL)
        return false;
    sim_run(&options, &result);
    if (options.svg != NULL)
        (void)fclose(options.svg);
    if (result.broken)
        printf("seed %" PRIu64 ": BROKEN at %" PRIu64 ".%03" PRIu64 " s: %s\n", options.seed,
               result.at_ms / 1000, result.at_ms % 1000, result.invariant);
    else if (!command->quiet)
        print_held(&options, &result);
    return !result.broken;
}

static bool run_one(const struct command *command, struct sim_options options)
{
    struct sim_result result;
    if (command->swarm)
        options.faults =
            options.script != NULL || options.cron_runs > 0 ? 0 : sim_faults_draw(options.seed);
    if (options.script != NULL || options.cron_runs > 0 || options.csv != NULL ||
        command->svg_path != NULL)
        return run_measured(command, options);
    sim_run_in_child(&options, &result);
    bool broken = result.broken;
    if (broken)
        print_broken(&options, &result);
    else if (!command->quiet)
        print_held(&options, &result);
    if (broken && !command->no_shrink && !options.trace) {
        puts("searching for a smaller failing run ...");
        (void)fflush(stdout);
        sim_shrink(&options, &result);
        print_broken(&options, &result);
    }
    (void)fflush(stdout);
    return !broken;
}

int sim_main(int argc, char **argv)
{
    struct command command = {
        .options = {.nodes = 5,
                    .seed = 1,
                    .duration_ms = 30000,
                    .loss_ppm = 10000,
                    .faults = SIM_FAULTS_ALL,
                    .writes_max = UINT32_MAX},
        .seeds_count = 1,
        .swarm = true,
    };
    for (int i = 1; i < argc; i++)
        if (string_equal(argv[i], "--registers"))
            return trial_main(argc, argv);
    optind = 1;
    for (int id = 0; (id = getopt_long(argc, argv, "", long_options, NULL)) != -1;) {
        int result = take_option(&command, id, optarg);
        if (result >= 0)
            return result;
    }
    if (optind < argc) {
        fprintf(stderr, "shoal-sim: unexpected argument '%s'; see shoal-sim --help\n",
                argv[optind]);
        return 2;
    }
    if (command.options.queue && command.options.nodes > QUEUE_NODES_MAX) {
        fprintf(stderr, "shoal-sim: --queue supports at most %d nodes\n", QUEUE_NODES_MAX);
        return 2;
    }
    if (command.options.script != NULL) {
        command.options.nodes = command.options.script->nodes;
        command.options.loss_ppm = 0; /* Scenario files set their own packet loss. */
    }
    if (command.options.csv != NULL)
        fputs("seed,virtual_ms,line,name,value\n", command.options.csv);
    uint64_t broken_count = 0;
    struct sim_options options = command.options;
    for (uint64_t i = 0; i < command.seeds_count; i++, options.seed++)
        broken_count += !run_one(&command, options);
    if (command.seeds_count > 1)
        printf("%" PRIu64 " seeds held, %" PRIu64 " broke an invariant\n",
               command.seeds_count - broken_count, broken_count);
    bool kept = command.options.script == NULL || script_report(command.options.script);
    script_free(command.options.script);
    if (command.options.csv != NULL)
        (void)fclose(command.options.csv);
    return broken_count == 0 && kept ? 0 : 1;
}
