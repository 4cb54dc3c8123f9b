#include "src/node/runtime/cgroup/device_rules.h"

#include <stdio.h>

#include "base/array.h"
#include "base/assert.h"

#define ALL (BPF_DEVCG_ACC_MKNOD | BPF_DEVCG_ACC_READ | BPF_DEVCG_ACC_WRITE)

/* Docker's defaults: allow mknod for any device, but access only to harmless devices and
 * terminals. */
static const struct device_rule common[] = {
    {false, DEVICE_ANY, DEVICE_ANY, BPF_DEVCG_ACC_MKNOD},
    {true, DEVICE_ANY, DEVICE_ANY, BPF_DEVCG_ACC_MKNOD},
    {false, 1, 3, ALL},            /* null */
    {false, 1, 5, ALL},            /* zero */
    {false, 1, 7, ALL},            /* full */
    {false, 1, 8, ALL},            /* random */
    {false, 1, 9, ALL},            /* urandom */
    {false, 5, 0, ALL},            /* tty */
    {false, 5, 2, ALL},            /* ptmx */
    {false, 136, DEVICE_ANY, ALL}, /* pts */
};
#define COMMON_COUNT ARRAY_LENGTH(common)
static_assert(COMMON_COUNT + RUNTIME_DEVICES_MAX <= DEVICE_RULES_MAX, "rules of a container");

size_t device_rules_of(const struct runtime_container *container, struct device_rule *ret_rules)
{
    size_t count = 0;
    ASSERT(container->devices_count <= RUNTIME_DEVICES_MAX);
    for (size_t i = 0; i < COMMON_COUNT; i++)
        ret_rules[count++] = common[i];
    for (size_t i = 0; i < container->devices_count; i++) {
        const struct runtime_device *device = &container->devices[i];
        ret_rules[count++] = (struct device_rule){
            device->block, device->major, device->minor,
            device->read_only ? BPF_DEVCG_ACC_MKNOD | BPF_DEVCG_ACC_READ : ALL};
    }
    return count;
}

static void number_text(uint32_t number, char text[static 12])
{
    if (number == DEVICE_ANY)
        snprintf(text, 12, "*");
    else
        snprintf(text, 12, "%u", number);
}

void device_rule_text(const struct device_rule *rule, char text[static DEVICE_RULE_TEXT_BYTES])
{
    char major[12], minor[12];
    number_text(rule->major, major);
    number_text(rule->minor, minor);
    snprintf(text, DEVICE_RULE_TEXT_BYTES, "%c %s:%s %s%s%s", rule->block ? 'b' : 'c', major, minor,
             (rule->access & BPF_DEVCG_ACC_READ) ? "r" : "",
             (rule->access & BPF_DEVCG_ACC_WRITE) ? "w" : "",
             (rule->access & BPF_DEVCG_ACC_MKNOD) ? "m" : "");
}

/* Register assignments. BPF_REG_1 holds the context at first and is then a scratch register. */
enum { TYPE = BPF_REG_2, ACCESS = BPF_REG_3, MAJOR = BPF_REG_4, MINOR = BPF_REG_5 };

struct program {
    struct bpf_insn *instructions;
    size_t count;
};

static void add(struct program *program, uint8_t code, uint8_t to, uint8_t from, int16_t offset,
                int32_t value)
{
    ASSERT(program->count < DEVICE_PROGRAM_MAX);
    program->instructions[program->count++] =
        (struct bpf_insn){.code = code, .dst_reg = to & 15u, .src_reg = from & 15u, offset, value};
}

static void load(struct program *program, uint8_t to, size_t offset)
{
    add(program, BPF_LDX | BPF_MEM | BPF_W, to, BPF_REG_1, (int16_t)offset, 0);
}

static void add_return(struct program *program, int32_t value)
{
    add(program, BPF_ALU64 | BPF_MOV | BPF_K, BPF_REG_0, 0, 0, value);
    add(program, BPF_JMP | BPF_EXIT, 0, 0, 0, 0);
}

/* Compiles one rule. A failed comparison jumps to the next rule; the jump offsets are patched in at
 * the end. */
static void add_rule(struct program *program, const struct device_rule *rule)
{
    const uint8_t differs = BPF_JMP32 | BPF_JNE;
    size_t begin = program->count;
    add(program, differs | BPF_K, TYPE, 0, 0,
        rule->block ? BPF_DEVCG_DEV_BLOCK : BPF_DEVCG_DEV_CHAR);
    if (rule->access != ALL) {
        add(program, BPF_ALU | BPF_MOV | BPF_X, BPF_REG_1, ACCESS, 0, 0);
        add(program, BPF_ALU | BPF_AND | BPF_K, BPF_REG_1, 0, 0, (int32_t)rule->access);
        add(program, differs | BPF_X, BPF_REG_1, ACCESS, 0, 0);
    }
    if (rule->major != DEVICE_ANY)
        add(program, differs | BPF_K, MAJOR, 0, 0, (int32_t)rule->major);
    if (rule->minor != DEVICE_ANY)
        add(program, differs | BPF_K, MINOR, 0, 0, (int32_t)rule->minor);
    add_return(program, 1);
    for (size_t i = begin; i < program->count; i++)
        if (BPF_CLASS(program->instructions[i].code) == BPF_JMP32)
            program->instructions[i].off = (int16_t)(program->count - i - 1);
}

size_t device_rules_compile(const struct device_rule *rules, size_t count,
                            struct bpf_insn *ret_program)
{
    struct program program = {ret_program, 0};
    /* access_type: (BPF_DEVCG_ACC_* << 16) | BPF_DEVCG_DEV_* (linux/bpf.h) */
    load(&program, TYPE, offsetof(struct bpf_cgroup_dev_ctx, access_type));
    add(&program, BPF_ALU | BPF_MOV | BPF_X, ACCESS, TYPE, 0, 0);
    add(&program, BPF_ALU | BPF_AND | BPF_K, TYPE, 0, 0, 0xffff);
    add(&program, BPF_ALU | BPF_RSH | BPF_K, ACCESS, 0, 0, 16);
    load(&program, MAJOR, offsetof(struct bpf_cgroup_dev_ctx, major));
    load(&program, MINOR, offsetof(struct bpf_cgroup_dev_ctx, minor));
    for (size_t i = 0; i < count; i++)
        add_rule(&program, &rules[i]);
    add_return(&program, 0);
    return program.count;
}
