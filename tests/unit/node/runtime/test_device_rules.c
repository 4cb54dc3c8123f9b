/* Tests device rules, both as cgroup v1 strings and as an eBPF program run by a local
 * interpreter. */
#include <string.h>

#include <check.h>

#include "base/array.h"
#include "base/memory.h"
#include "src/node/runtime/cgroup/device_rules.h"

static const struct runtime_device given[] = {
    {.path = "/dev/nvidia0", .major = 195, .minor = 0, .mode = 0666},
    {.path = "/dev/disk", .block = true, .major = 254, .minor = 1048575, .mode = 0660},
};
static const struct runtime_container plain = {.name = "plain"};
static const struct runtime_container with_devices = {
    .name = "with", .devices = given, .devices_count = 2};

START_TEST(rules_are_formatted_for_cgroup_v1)
{
    struct device_rule rules[DEVICE_RULES_MAX];
    char all[1024] = "";
    size_t count = device_rules_of(&with_devices, rules);
    for (size_t i = 0; i < count; i++) {
        char text[DEVICE_RULE_TEXT_BYTES];
        device_rule_text(&rules[i], text);
        strcat(all, text);
        strcat(all, "\n");
    }
    ck_assert_str_eq(all, "c *:* m\nb *:* m\nc 1:3 rwm\nc 1:5 rwm\nc 1:7 rwm\nc 1:8 rwm\n"
                          "c 1:9 rwm\nc 5:0 rwm\nc 5:2 rwm\nc 136:* rwm\nc 195:0 rwm\n"
                          "b 254:1048575 rwm\n");
}
END_TEST

static bool jumps(const struct bpf_insn *at, const uint64_t *registers)
{
    uint32_t with =
        BPF_SRC(at->code) == BPF_X ? (uint32_t)registers[at->src_reg] : (uint32_t)at->imm;
    ck_assert_uint_eq(BPF_OP(at->code), BPF_JNE);
    return (uint32_t)registers[at->dst_reg] != with;
}

static uint64_t computed(const struct bpf_insn *at, const uint64_t *registers)
{
    uint64_t with = BPF_SRC(at->code) == BPF_X ? registers[at->src_reg] : (uint64_t)at->imm;
    switch (BPF_OP(at->code)) {
    case BPF_MOV:
        return with;
    case BPF_AND:
        return registers[at->dst_reg] & with;
    case BPF_RSH:
        return registers[at->dst_reg] >> with;
    default:
        ck_abort_msg("operation %x", BPF_OP(at->code));
    }
}

/* Interprets the subset of eBPF (bpf/instruction-set.rst) that the programs use. */
static uint64_t interpret(const struct bpf_insn *program, size_t count,
                          const struct bpf_cgroup_dev_ctx *context)
{
    uint64_t registers[11] = {[BPF_REG_1] = (uint64_t)(uintptr_t)context};
    for (size_t i = 0; i < count; i++) {
        const struct bpf_insn *at = &program[i];
        uint32_t word;
        if (at->code == (BPF_JMP | BPF_EXIT))
            return registers[BPF_REG_0];
        switch (BPF_CLASS(at->code)) {
        case BPF_LDX:
            ck_assert_uint_eq(registers[at->src_reg], (uint64_t)(uintptr_t)context);
            memcpy(&word, (const char *)context + at->off, sizeof(word));
            registers[at->dst_reg] = word;
            break;
        case BPF_ALU:
        case BPF_ALU64:
            registers[at->dst_reg] = computed(at, registers);
            break;
        case BPF_JMP32:
            ck_assert_int_ge(at->off, 0);
            i += jumps(at, registers) ? (size_t)at->off : 0;
            break;
        default:
            ck_abort_msg("instruction %zu is %x", i, at->code);
        }
    }
    ck_abort_msg("the program has no end");
}

enum {
    MAKE = BPF_DEVCG_ACC_MKNOD,
    READ = BPF_DEVCG_ACC_READ,
    WRITE = BPF_DEVCG_ACC_WRITE,
    CHAR = BPF_DEVCG_DEV_CHAR,
    BLOCK = BPF_DEVCG_DEV_BLOCK,
};

static const struct {
    const struct runtime_container *container;
    uint32_t type, access, major, minor;
    bool allowed;
} accesses[] = {
    {&plain, CHAR, READ | WRITE, 1, 3, true},    /* /dev/null */
    {&plain, CHAR, READ, 1, 9, true},            /* /dev/urandom */
    {&plain, CHAR, READ | WRITE, 5, 2, true},    /* /dev/ptmx */
    {&plain, CHAR, READ | WRITE, 136, 77, true}, /* A terminal. */
    {&plain, CHAR, READ, 1, 1, false},           /* /dev/mem */
    {&plain, CHAR, READ, 1, 11, false},          /* /dev/kmsg */
    {&plain, CHAR, WRITE, 5, 1, false},          /* /dev/console */
    {&plain, CHAR, MAKE, 1, 1, true},            /* Any node may be created. */
    {&plain, BLOCK, MAKE, 254, 0, true},         /* Including block devices. */
    {&plain, BLOCK, MAKE | READ, 254, 0, false}, /* But not opened. */
    {&plain, BLOCK, READ, 254, 0, false},        /* A disk. */
    {&plain, BLOCK, READ, 1, 3, false},          /* A block device with the numbers of /dev/null. */
    {&plain, CHAR, READ, 195, 0, false},         /* Another pod's GPU. */
    {&with_devices, CHAR, READ | WRITE, 195, 0, true}, /* The pod's own GPU. */
    {&with_devices, CHAR, READ | WRITE, 195, 1, false},
    {&with_devices, BLOCK, READ | WRITE | MAKE, 254, 1048575, true},
    {&with_devices, BLOCK, READ, 254, 1048574, false},
    {&with_devices, CHAR, READ, 254, 1048575, false},
};

START_TEST(programs_match_the_rules)
{
    struct device_rule rules[DEVICE_RULES_MAX];
    struct bpf_insn program[DEVICE_PROGRAM_MAX];
    const struct bpf_cgroup_dev_ctx context = {
        .access_type = accesses[_i].access << 16 | accesses[_i].type,
        .major = accesses[_i].major,
        .minor = accesses[_i].minor,
    };
    size_t count = device_rules_of(accesses[_i].container, rules);
    count = device_rules_compile(rules, count, program);
    ck_assert_uint_eq(interpret(program, count, &context), accesses[_i].allowed ? 1 : 0);
}
END_TEST

START_TEST(the_maximum_number_of_devices_fits)
{
    struct device_rule rules[DEVICE_RULES_MAX];
    struct bpf_insn program[DEVICE_PROGRAM_MAX];
    struct runtime_device *devices = MEM_NEW_ARRAY(struct runtime_device, RUNTIME_DEVICES_MAX);
    const struct runtime_container full = {.devices = devices,
                                           .devices_count = RUNTIME_DEVICES_MAX};
    size_t count = device_rules_of(&full, rules);
    ck_assert_uint_le(count, DEVICE_RULES_MAX);
    ck_assert_uint_le(device_rules_compile(rules, count, program), DEVICE_PROGRAM_MAX);
    mem_free(devices);
}
END_TEST

int main(void)
{
    Suite *s = suite_create("node/runtime/device_rules");
    TCase *c = tcase_create("rules");
    tcase_add_test(c, rules_are_formatted_for_cgroup_v1);
    tcase_add_loop_test(c, programs_match_the_rules, 0, (int)ARRAY_LENGTH(accesses));
    tcase_add_test(c, the_maximum_number_of_devices_fits);
    suite_add_tcase(s, c);
    SRunner *runner = srunner_create(s);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
