/* The state machine of address conflict detection (RFC 5227), which keeps two nodes from using one
 * floating address. It performs no I/O. */
#include "network/address_conflict_detection.h"

#include <string.h>

/* An address is free after three probes without a response. */
#define PROBES_COUNT      3
#define PROBE_INTERVAL_MS 100
/* The interval between probes once a conflict has been reported. */
#define CONFLICT_INTERVAL_MS 1000
#define CONFLICT_MS          (ACD_RESTART_LIFETIME_S * 1000 + 2000)
/* After losing an address, a node waits between once and twice this long, so that gossip can settle
 * which node should have it. */
#define RETRY_MS 500

/* A new holder announces the address several times, in case packets are lost. */
#define ANNOUNCEMENTS_COUNT  4
#define ANNOUNCE_INTERVAL_MS 250
/* After that, it alternates between probes and announcements. They find a second holder, and
 * correct the clients' caches, when a partition ends. */
#define REFRESH_INTERVAL_MS 2500

#define RENEW_MS     500
#define HAND_OVER_MS 2000

void acd_adopt(struct acd *acd, boot_ms_t now_boot_ms)
{
    *acd = (struct acd){.goal = ACD_HOLD,
                        .is_held = true,
                        .sent_count = ANNOUNCEMENTS_COUNT,
                        .send_boot_ms = now_boot_ms,
                        .renewed_boot_ms = now_boot_ms - RENEW_MS};
}

static unsigned int acquire(struct acd *acd, boot_ms_t now_boot_ms)
{
    *acd = (struct acd){.goal = ACD_HOLD,
                        .is_held = true,
                        .sent_count = 1,
                        .send_boot_ms = now_boot_ms + ANNOUNCE_INTERVAL_MS,
                        .renewed_boot_ms = now_boot_ms};
    return ACD_ADD | ACD_ANNOUNCE;
}

static unsigned int probe(struct acd *acd, boot_ms_t now_boot_ms)
{
    if (now_boot_ms < acd->send_boot_ms)
        return 0;
    if (acd->sent_count == PROBES_COUNT)
        return acquire(acd, now_boot_ms);
    acd->sent_count++;
    acd->send_boot_ms = now_boot_ms + PROBE_INTERVAL_MS;
    return ACD_PROBE;
}

static unsigned int renew(struct acd *acd, boot_ms_t now_boot_ms)
{
    if (now_boot_ms < acd->renewed_boot_ms + RENEW_MS)
        return 0;
    acd->renewed_boot_ms = now_boot_ms;
    return ACD_ADD;
}

static unsigned int advertise(struct acd *acd, boot_ms_t now_boot_ms)
{
    if (now_boot_ms < acd->send_boot_ms)
        return 0;
    bool is_new = acd->sent_count++ < ANNOUNCEMENTS_COUNT;
    acd->send_boot_ms = now_boot_ms + (is_new ? ANNOUNCE_INTERVAL_MS : REFRESH_INTERVAL_MS);
    return is_new || acd->sent_count % 2 == 0 ? ACD_ANNOUNCE : ACD_PROBE;
}

unsigned int acd_tick(struct acd *acd, enum acd_goal goal, boot_ms_t now_boot_ms)
{
    /* If this process was stalled, the address may have expired and moved to another node. */
    if (acd->is_held && now_boot_ms >= acd->renewed_boot_ms + ACD_LIFETIME_S * 1000)
        *acd = (struct acd){.is_held = false};
    if (goal == ACD_HAND_OVER && acd->goal != ACD_HAND_OVER)
        acd->hand_over_boot_ms = now_boot_ms + HAND_OVER_MS;
    acd->goal = goal;
    if (goal == ACD_HOLD)
        return acd->is_held ? renew(acd, now_boot_ms) | advertise(acd, now_boot_ms)
                            : probe(acd, now_boot_ms);
    if (acd->is_held && goal == ACD_HAND_OVER && now_boot_ms < acd->hand_over_boot_ms)
        return renew(acd, now_boot_ms);
    bool was_held = acd->is_held;
    *acd = (struct acd){.goal = goal};
    return was_held ? ACD_REMOVE : 0;
}

boot_ms_t acd_deadline(const struct acd *acd)
{
    if (!acd->is_held)
        return acd->goal == ACD_HOLD ? acd->send_boot_ms : BOOT_MS_NEVER;
    boot_ms_t due_boot_ms = acd->goal == ACD_HOLD ? acd->send_boot_ms : acd->hand_over_boot_ms;
    boot_ms_t renew_boot_ms = acd->renewed_boot_ms + RENEW_MS;
    return due_boot_ms < renew_boot_ms ? due_boot_ms : renew_boot_ms;
}

/* Returns true if a holder stays although another host uses the address. Its own announcements
 * displace a peer, and the previous holder needs a moment to see the first one. Otherwise it gives
 * the address up, as in RFC 5227 2.4 (a). */
static bool stays(const struct acd *acd, const struct arp_sighting *sighting, bool is_from_peer)
{
    return acd->goal == ACD_HOLD && !sighting->is_announcement &&
           (is_from_peer || acd->sent_count < ANNOUNCEMENTS_COUNT);
}

unsigned int acd_receive(struct acd *acd, const struct arp_sighting *sighting, bool is_from_peer,
                         uint32_t random, boot_ms_t now_boot_ms)
{
    const bool was_held = acd->is_held;
    if (was_held ? stays(acd, sighting, is_from_peer) : acd->goal != ACD_HOLD)
        return 0;
    if (!was_held && is_from_peer && !sighting->is_announcement && acd->sent_count > 0)
        return acquire(acd, now_boot_ms);
    acd->is_held = false;
    acd->sent_count = 0;
    if (acd->contested_boot_ms == 0)
        acd->contested_boot_ms = now_boot_ms;
    memcpy(acd->other_mac, sighting->mac, sizeof(acd->other_mac));
    if (was_held || sighting->is_announcement)
        acd->send_boot_ms = now_boot_ms + RETRY_MS + random % RETRY_MS;
    else if (acd_is_in_conflict(acd, now_boot_ms))
        acd->send_boot_ms = now_boot_ms + CONFLICT_INTERVAL_MS;
    return was_held ? ACD_REMOVE : 0;
}

bool acd_is_in_conflict(const struct acd *acd, boot_ms_t now_boot_ms)
{
    return acd->goal == ACD_HOLD && acd->contested_boot_ms != 0 &&
           now_boot_ms >= acd->contested_boot_ms + CONFLICT_MS;
}
