/* When three voters may set damaged files aside: libraft/repair/plan.cc and libraft/lifecycle/repairs.cc.
 * A member that sets its log aside continues as an empty disk of replacement.pml. checks.py defines the bounds and the rules. */

#include "property.pml"

mtype = { sound, damaged, noticed, aside };
mtype state[3] = sound, log[3] = sound;
bool is_behind[3];                  /* its log is shorter than the others' */
byte sound_states[3], sound_logs[3];  /* the senders of such reports, as a bit mask; they may be outdated */
byte faults;
bool calm;

#define me _pid
#define left ((me + 1) % 3)
#define right ((me + 2) % 3)
#define number(part, value) ((part[0] == value) + (part[1] == value) + (part[2] == value))
#define seems_sound(part) (part == sound || part == damaged || (part == noticed && !DAMAGE_IS_REPORTED))
#define state_report(m) ((seems_sound(state[m]) && seems_sound(log[m])) << m)
#define log_report(m) (seems_sound(log[m]) << m)
#define wants_repair (state[me] == noticed || log[me] == noticed)
#define is_whole(m) (state[m] == sound && log[m] == sound)
#define votes_for(m, voter) (log[voter] == sound && (state[voter] == sound || state[voter] == aside) && \
                             (!is_behind[m] || is_behind[voter]))
#define can_lead(m) (is_whole(m) && (votes_for(m, (m + 1) % 3) || votes_for(m, (m + 2) % 3)))

/* plan_repair() */
#define has_source (sound_states[me] || !NEEDS_SOURCE)
#define has_majority ((log[me] != noticed) + (sound_logs[me] >> left & 1) + (sound_logs[me] >> right & 1) >= 2 || !NEEDS_MAJORITY)

inline ask(m) {
  d_step { wants_repair && ((sound_states[me] & 1 << m) != state_report(m) || (sound_logs[me] & 1 << m) != log_report(m)) ->
    printf("%c gets a report from %c\n", 'A' + me, 'A' + m);
    sound_states[me] = sound_states[me] & ~(1 << m) | state_report(m);
    sound_logs[me] = sound_logs[me] & ~(1 << m) | log_report(m) }
}

inline fetch(m) {
  d_step { state[me] == aside && log[me] != noticed && (can_lead(m) || (ANY_MEMBER_SENDS && is_whole(m) && log[me] != aside)) ->
    printf("%c gets the data of %c\n", 'A' + me, 'A' + m);
    state[me] = sound;
    when(log[me] == aside, log[me] = sound) }
}

inline forget() { sound_states[me] = 0; sound_logs[me] = 0 }

#define may_fail (!calm && faults < FAULTS)

active [3] proctype member() {
end:
  do
  :: ask(left)
  :: ask(right)
  :: fetch(left)
  :: fetch(right)
  :: d_step { wants_repair && has_source && has_majority ->
       state[me] = aside;
       printf("%c sets its state aside\n", 'A' + me);
       when(log[me] == noticed, printf("%c sets its log aside\n", 'A' + me); log[me] = aside);
       forget();
       require(keeps_files, number(state, aside) < 3 && number(log, aside) < 2) }
  :: d_step { state[me] == damaged -> printf("%c notices the damage in its state\n", 'A' + me); state[me] = noticed }
  :: d_step { log[me] == damaged -> printf("%c notices the damage in its log\n", 'A' + me); log[me] = noticed; forget() }
  :: d_step { may_fail && state[me] == sound -> printf("%c has damage in its state\n", 'A' + me); faults++; state[me] = damaged }
  :: d_step { may_fail && log[me] == sound -> printf("%c has damage in its log\n", 'A' + me); faults++; log[me] = damaged }
  :: d_step { !calm && !number(is_behind, true) -> printf("%c falls behind\n", 'A' + me); is_behind[me] = true }
  :: d_step { !calm -> printf("%c restarts\n", 'A' + me); forget() }
  od
}

/* One whole member and one more sound log are enough to repair all. */
#define whole_members (is_whole(0) + is_whole(1) + is_whole(2))
active proctype recovery() {
  atomic { whole_members >= 1 && number(log, sound) >= 2 -> calm = true }
  d_step { timeout -> require(recovers, whole_members == 3) }
}
