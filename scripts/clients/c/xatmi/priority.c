/* tpsprio and tpgprio. */
#include "calls.h"

XATMI_REPLACEABLE int tpsprio(int priority, long flags) {
    XATMI_TAKE_TURN;
    xatmi_messages *messages = &xatmi_this_thread()->messages;
    if (xatmi_check_flags(flags, TPABSOLUTE) < 0) return -1;
    int lowest = flags & TPABSOLUTE ? 1 : -XATMI_HIGHEST_PRIORITY;
    bool is_in_range = priority >= lowest && priority <= XATMI_HIGHEST_PRIORITY;
    if (!is_in_range && xatmi_chosen_vendor() == XATMI_ENDUROX) {
        messages->next_priority = 0;
        return xatmi_fail(TPEINVAL, "the priority must be %d to %d", lowest,
                          XATMI_HIGHEST_PRIORITY);
    }
    int64_t wanted = (int64_t)priority + XATMI_USUAL_PRIORITY;
    if (flags & TPABSOLUTE) wanted = is_in_range ? priority : XATMI_USUAL_PRIORITY;
    if (wanted > XATMI_HIGHEST_PRIORITY) wanted = XATMI_HIGHEST_PRIORITY;
    messages->next_priority = wanted < 1 ? 1 : (int)wanted;
    return 0;
}

XATMI_REPLACEABLE int tpgprio(void) {
    XATMI_TAKE_TURN;
    int priority = xatmi_this_thread()->messages.last_priority;
    return priority ? priority : XATMI_USUAL_PRIORITY;
}
