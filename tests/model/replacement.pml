/* Joining, the replacement of lost disks and the return of old ones, over an abstract Raft.
 * The machines A, B and C have founded the cluster as the members 1, 2 and 3, and A leads term 1. D is the spare.
 * checks.py defines the bounds and the rules. */

#define MACHINES (3 + SPARE)
#define IDS (4 + SPARE + FAULTS)  /* 0 means none */
#define SPARE_ID 4
#define FOUNDERS 14

/* Sets of IDs are bit masks. */
#define only(id) (1 << (id))
#define has(set, id) (((set) >> (id)) & 1)
#define majority(set, of) (2 * count[(set) & (of)] > count[of])
hidden byte count[128];

/* Each entry exists once, with the configuration and the member table that result from it. Its number gives its term and
 * its place in the term. A log is the number of its last entry, so the higher number is more up to date. 0 is empty. */
#define PER_TERM (5 * (SPARE + FAULTS + CANCELS) + WRITES - 1)
#define first_of(t) (((t) - 1) * PER_TERM + 1)
#define term_of(e) (((e) + PER_TERM - 1) / PER_TERM)
typedef Entry {
  byte voters, outgoing, ever_voters;
  byte members, learners, replaces[IDS];
  byte acks
};
Entry entry[TERMS * PER_TERM + 1];
byte base[TERMS + 1];  /* the log with which the leader of a term was elected */
#define back_to(e, log) (term_of(log) > term_of(e) -> base[term_of(log)] : log)
#define quorum(set, e) (majority(set, entry[e].voters) && (!entry[e].outgoing || majority(set, entry[e].outgoing)))
#define all_voters(e) (entry[e].voters | entry[e].outgoing)

typedef Directory { byte id, term, log, successor /* the ID that follows from its nonce */ };
Directory disk[MACHINES], volume, nothing;
typedef Memory { bool leads; byte votes, commit, caught_up };
Memory memory[MACHINES];

byte home[IDS];  /* the machine at the peer URLs of each ID */
byte started = 7;  /* the machines that have had an identity */
byte named, next_id, faults, cancels, writes;
bool spare_added, calm;

/* Only for the properties. */
byte voted[TERMS + 1], committed;
hidden byte i, j, e, set, lost, wanted;

#include "property.pml"

#define self disk[me].id
#define last disk[me].log
#define newest entry[last]
#define applied(m) entry[memory[m].commit]
#define is_settled(m) (memory[m].leads && memory[m].commit)  /* it has committed an entry of its term */
#define may_propose(m) (is_settled(m) && disk[m].log - memory[m].commit < PENDING)
#define any_machine(test) (test(0) | test(1) | test(2) | test(MACHINES - 1))
#define replaced_by(table, id) only(table.replaces[id])
#define being_replaced(table) (replaced_by(table, IDS - 1) | replaced_by(table, IDS - 2) | replaced_by(table, IDS - 3))
#define id_of(m) only(disk[m].id)
#define running any_machine(id_of)
#define id_if_follows(m) (disk[m].term <= disk[me].term -> id_of(m) : 0)
#define is_confirmed quorum(any_machine(id_if_follows), last)  /* a linearizable read succeeds */

inline copy(to, from) { to.id = from.id; to.term = from.term; to.log = from.log; to.successor = from.successor }

/* ---- Raft: libraft/core. Leaders and candidates take the steps, also for the receivers of their messages. ---- */

inline step_down(m) {
  when(memory[m].leads, for (i : first_of(disk[m].term) .. disk[m].log) { entry[i].acks = 0 });
  memory[m].leads = false; memory[m].votes = 0; memory[m].commit = 0; memory[m].caught_up = 0
}

inline require_in(tip, needed) {
  e = back_to(needed, tip);
  e = back_to(needed, e);
  require(no_loss, term_of(e) == term_of(needed) && e >= needed)
}

inline append() {
  e = (term_of(last) == disk[me].term -> last + 1 : first_of(disk[me].term));
  assert(term_of(e) == disk[me].term);  /* PER_TERM cuts no run short */
  entry[e].voters = newest.voters; entry[e].outgoing = newest.outgoing; entry[e].ever_voters = newest.ever_voters;
  entry[e].members = newest.members; entry[e].learners = newest.learners;
  for (i : 4 .. IDS - 1) { entry[e].replaces[i] = newest.replaces[i] }
  entry[e].acks = only(self);
  last = e
}

inline vote(m) {
  printf("%c (member %d) votes for %c in term %d\n", 'A' + m, disk[m].id, 'A' + me, disk[me].term);
  step_down(m);
  disk[m].term = disk[me].term;
  require(one_vote, !has(voted[disk[m].term], disk[m].id));
  voted[disk[m].term] = voted[disk[m].term] | id_of(m);
  memory[me].votes = memory[me].votes | id_of(m)
}

#define may_campaign(m) has(entry[disk[m].log].ever_voters, disk[m].id)
#define would_vote(m) (has(all_voters(last), disk[m].id) && disk[m].log <= last)
#define can_get_vote(m) (memory[me].votes && disk[m].term < disk[me].term && would_vote(m))
inline get_vote(m) {
  vote(m);
  if
  :: quorum(memory[me].votes, last) ->
     printf("%c is elected, with the log up to entry %d\n", 'A' + me, last);
     require(one_leader, !base[disk[me].term]);
     when(term_of(committed) < disk[me].term, require_in(last, committed));
     memory[me].votes = 0;
     when(!base[disk[me].term], base[disk[me].term] = last; memory[me].leads = true; append())
  :: else
  fi
}

#define can_replicate(m) (memory[me].leads && disk[m].term <= disk[me].term && disk[m].log != last && \
                          has(all_voters(last) | applied(me).members, disk[m].id))
inline replicate(m) {
  printf("%c (member %d) stores the log of %c up to entry %d\n", 'A' + m, disk[m].id, 'A' + me, last);
  step_down(m);
  disk[m].term = disk[me].term;
  disk[m].log = last;
  for (i : first_of(disk[me].term) .. last) { when(i > memory[me].commit, entry[i].acks = entry[i].acks | id_of(m)) }
  memory[me].caught_up = (memory[me].caught_up | id_of(m)) & ~all_voters(last)
}

#define uncommitted (memory[me].commit -> memory[me].commit + 1 : first_of(disk[me].term))
#define can_commit (memory[me].leads && memory[me].commit < last && quorum(entry[uncommitted].acks, last))
#define has_committed_configuration (applied(me).voters == newest.voters && applied(me).outgoing == newest.outgoing)
inline commit_next() {
  memory[me].commit = uncommitted;
  printf("%c commits entry %d\n", 'A' + me, memory[me].commit);
  applied(me).acks = 0;
  when(memory[me].commit > committed, committed = memory[me].commit);
  for (i : disk[me].term + 1 .. TERMS) { when(base[i], require_in(base[i], memory[me].commit)) }
  when(has_committed_configuration && !has(all_voters(last), self), step_down(me))
}

/* ---- The member table: libraft/membership/member_table.cc ---- */

inline drop(id) {
  newest.members = newest.members & ~only(id);
  newest.learners = newest.learners & ~only(id);
  newest.replaces[id] = 0;
  for (j : 4 .. IDS - 1) { when(newest.replaces[j] == id, newest.replaces[j] = 0) }
  skip
}

#define may_replace(table, id) has(table.members & ~being_replaced(table), id)
inline add(id, old) {
  append();
  printf("%c appends entry %d: add member %d in the place of %d\n", 'A' + me, last, id, old);
  newest.members = newest.members | only(id);
  newest.learners = newest.learners | only(id);
  newest.replaces[id] = old;
  when(has(newest.learners, old) && SUCCESSOR_INHERITS, newest.replaces[id] = newest.replaces[old]; drop(old))
}

#define is_successor(id) (has(applied(me).learners & newest.members, id) && applied(me).replaces[id])
inline remove(id) {
  append();
  printf("%c appends entry %d: remove member %d\n", 'A' + me, last, id);
  drop(id)
}

/* ---- Configurations: libraft/core/leader_membership.cc, and MemberTable::configured() ---- */

#define ready (applied(me).members & ~being_replaced(applied(me)) & (newest.voters | memory[me].caught_up))
#define kept_for(id) (applied(me).replaces[id] && !has(ready, id) -> replaced_by(applied(me), id) & newest.voters : 0)
#define eligible (ready | kept_for(IDS - 1) | kept_for(IDS - 2) | kept_for(IDS - 3))
#define can_configure (is_settled(me) && has_committed_configuration && (newest.outgoing || eligible != newest.voters))
inline configure() {
  wanted = (newest.outgoing -> newest.voters : eligible);
  /* VoterNames::target() waits for these names. They come as late as possible, which is the worst case. */
  when(NAME_BEFORE_VOTE, named = named | (wanted & ~newest.voters));
  when(NAME_BEFORE_REPLACEMENT, named = named | (being_replaced(applied(me)) & newest.voters & ~wanted));
  append();
  newest.outgoing = (newest.outgoing || !JOINT_CONSENSUS -> 0 : newest.voters);
  newest.voters = wanted;
  newest.ever_voters = newest.ever_voters | wanted;
  newest.learners = newest.learners & ~wanted;
  memory[me].caught_up = memory[me].caught_up & ~wanted;
  printf("%c appends entry %d: voters {%d}, outgoing {%d}\n", 'A' + me, last, wanted, newest.outgoing);
  for (i : 4 .. IDS - 1) {
    lost = newest.replaces[i];
    when(lost && has(wanted, i) && !has(all_voters(last), lost), drop(lost))
  }
  skip
}

/* ---- A server without an identity: libraft/cluster. `x` is a member with its peer URLs. ---- */

#define server disk[home[x]]
#define is_asked (is_settled(me) && !server.id && has(applied(me).members, x))

/* JoinAnswers::add(). An outdated list may be from just after the spare was added. */
#define has_run ((NAME_SHOWS_RUN && has(named, x)) || (VOTE_SHOWS_RUN && has(applied(me).voters, x)) || \
                 (OUTGOING_SHOWS_RUN && has(applied(me).outgoing, x)))
#define can_join (is_asked && !server.successor && ((!has_run && is_confirmed) || (!LIST_IS_CURRENT && x == SPARE_ID)))
/* Bootstrap::on_cluster() */
#define can_succeed (is_asked && server.successor == x)
inline take_id() {
  printf("%c becomes member %d, with an empty log\n", 'A' + home[x], x);
  server.id = x;
  server.successor = 0
}

/* MembershipManager::replace_lost() and replacement_of() */
#define can_replace (is_asked && may_propose(me) && has(started, home[x]) && may_replace(applied(me), x) && \
                     may_replace(newest, x) && !has(newest.members, server.successor))
inline replace() {
  when(!server.successor, server.successor = next_id; home[next_id] = home[x]; next_id++);
  when(has(named, x), named = named | only(server.successor));
  add(server.successor, x)
}

/* MembershipManager::withdraw_replacement() */
#define can_withdraw (WITHDRAWAL && may_propose(me) && is_successor(x) && has(named, x) && server.id == applied(me).replaces[x])

/* Participant::on_removed() */
#define can_set_aside (SET_ASIDE && is_settled(me) && server.id && may_replace(applied(me), x) && \
                       server.id < x && !has(applied(me).members | all_voters(last), server.id))
inline empty_disk(m) { step_down(m); copy(disk[m], nothing) }

/* ---- Who takes which steps ---- */

#define may_fail (!calm && faults < FAULTS)
#define may_add_spare (SPARE && !calm && !spare_added && may_propose(me))

proctype link(byte me, other) {
end:
  do
  :: d_step { can_get_vote(other) -> get_vote(other) }
  :: d_step { can_replicate(other) -> replicate(other) }
  od
}

/* What a leader does about the member x. */
proctype membership(byte me, x) provided (is_settled(me)) {
end:
  do
  :: d_step { can_join || can_succeed -> take_id(); started = started | only(home[x]) }
  :: d_step { can_replace -> replace() }
  :: d_step { can_withdraw -> remove(x) }
  :: d_step { can_set_aside -> printf("%c sets its data aside\n", 'A' + home[x]); empty_disk(home[x]) }
  /* The operator's commands. With x = 0, the spare is a fourth voter. */
  :: d_step { may_add_spare && has(SPARE_FOR, x) && (!x || may_replace(newest, x)) -> spare_added = true; add(SPARE_ID, x) }
  :: d_step { !calm && cancels < CANCELS && may_propose(me) && x == SPARE_ID && is_successor(x) -> cancels++; remove(x) }
  od
}

proctype machine(byte me) {
end:
  do
  :: d_step { can_commit -> commit_next() }
  :: d_step { can_configure -> configure() }
  :: d_step { !calm && writes < WRITES && may_propose(me) ->
       writes++;
       append();
       printf("%c appends entry %d: a write\n", 'A' + me, last) }
  :: d_step { !calm && disk[me].term < TERMS && may_campaign(me) -> step_down(me); disk[me].term++; vote(me) }
  :: d_step { may_fail && has(FAILING, me) && (self || disk[me].successor) ->
       printf("%c starts with an empty disk\n", 'A' + me);
       faults++;
       when(VOLUMES && faults < FAULTS, copy(volume, disk[me]));
       empty_disk(me) }
  :: d_step { may_fail && volume.id && home[volume.id] == me ->
       printf("%c gets the volume of member %d back\n", 'A' + me, volume.id);
       faults++;
       step_down(me);
       copy(disk[me], volume);
       copy(volume, nothing) }
  :: d_step { may_fail && me < 3 && (COPIES == 2 || (COPIES == 1 && !has(entry[committed].members, me + 1))) ->
       printf("%c starts with a copy from just after the bootstrap\n", 'A' + me);
       faults++;
       empty_disk(me);
       self = me + 1; disk[me].term = 1; last = 1 }
  od
}

/* Nothing is left to do. With a sound majority, a member can be elected. A leader that all follow has made the cluster whole. */
#define id_if_votes(m) (would_vote(m) -> id_of(m) : 0)
#define id_if_sound(m) (disk[m].log -> id_of(m) : 0)
inline require_recovery() {
  set = 0;
  for (me : 0 .. MACHINES - 1) {
    when(may_campaign(me) && quorum(any_machine(id_if_votes), last), set = set | only(self));
    when(memory[me].leads && any_machine(id_if_follows) == running && is_confirmed,
         require(recovers, memory[me].commit == last && all_voters(last) == newest.members && !(newest.members & ~running)))
  }
  wanted = true;
  for (i : committed .. TERMS * PER_TERM) { when(entry[i].voters && !quorum(any_machine(id_if_sound), i), wanted = false) }
  require(recovers, set || !wanted)
}

init {
  byte me, x;
  atomic {
    for (x : 1 .. 127) { count[x] = count[x / 2] + x % 2 }
    entry[1].voters = FOUNDERS; entry[1].ever_voters = FOUNDERS; entry[1].members = FOUNDERS;
    memory[0].leads = true; memory[0].commit = 1; committed = 1;
    named = (NAMED -> FOUNDERS : 0);
    next_id = 4 + SPARE;
    for (me : 0 .. MACHINES - 1) {
      home[me + 1] = me;
      when(me < 3, self = me + 1; disk[me].term = 1; last = 1);
      run machine(me);
      for (x : 0 .. MACHINES - 1) { when(x != me, run link(me, x)) }
      for (x : 0 .. IDS - 1) { run membership(me, x) }
    }
  }
end:
  atomic { RECOVERY -> calm = true }
  d_step { timeout -> require_recovery() }
}
