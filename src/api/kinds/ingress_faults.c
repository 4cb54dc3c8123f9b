#include "src/api/kinds/ingress_faults.h"

#include "base/buf.h"
#include "base/memory.h"
#include "base/text.h"

void ingress_fault_add(struct ingress_faults *faults, enum ingress_fault fault, const char *subject,
                       const char *format, ...)
{
    buf_auto_t text = BUF_INIT;
    va_list arguments;
    if (faults->count == INGRESS_FAULTS_MAX)
        return;
    va_start(arguments, format);
    buf_vprintf(&text, format, arguments);
    va_end(arguments);
    for (size_t i = 0; i < faults->count; i++)
        if (string_equal(faults->items[i].message, buf_text(&text)))
            text.size_bytes = 0;
    if (text.size_bytes > 0) {
        faults->items[faults->count].fault = fault;
        faults->items[faults->count].message = mem_strdup(buf_text(&text));
        faults->items[faults->count++].subject = mem_strdup(subject);
    }
}

void ingress_faults_fini(struct ingress_faults *faults)
{
    for (size_t i = 0; i < faults->count; i++) {
        mem_free(faults->items[i].message);
        mem_free(faults->items[i].subject);
    }
    json_decref(faults->canary);
}
