/* The bootstrap of three initial members: libraft/lifecycle/bootstrap_protocol.cc and libraft/lifecycle/bootstrap.cc.
 * checks.py defines the bounds and the rules. */

/* A list of founders has two bits for each member: the nonce of its directory, or 0. It is also the cluster ID. */
#define nonce_in(list, m) (((list) >> (2 * (m))) & 3)
#define with(list, m, n) (((list) & ~(3 << (2 * (m)))) | ((n) << (2 * (m))))
#define size(list) ((nonce_in(list, 0) > 0) + (nonce_in(list, 1) > 0) + (nonce_in(list, 2) > 0))

typedef Directory { byte nonce; byte list; bool founded };
Directory disk[3];
Directory reports[9];  /* the last answers, in memory; the nonce 0 means none */
Directory volume;      /* not mounted */
Directory late;        /* an answer on its way */
Directory nothing;
byte volume_of, late_slot, drawn[3], faults;
bool calm;             /* the faults have ended */

/* Only for the properties. */
byte entered[64];      /* for each cluster, the list of those that have ever entered it */
byte served;           /* the cluster that a majority has entered */
hidden byte i, next;

#define me _pid
#define left ((me + 1) % 3)
#define right ((me + 2) % 3)
#define slot(m) (3 * me + (m))
#define report(m) reports[slot(m)]
#define same(a, b) (a.nonce == b.nonce && a.list == b.list && a.founded == b.founded)
#define is_pending(m) (late.nonce && late_slot == slot(m))
#define has_news(m) (!disk[me].founded && !is_pending(m) && !same(report(m), disk[m]))
#define is_ready(m) (!nonce_in(next, m) || report(m).list == next || !ALL_ARE_READY)
#define failed_machines ((drawn[0] > 1) + (drawn[1] > 1) + (drawn[2] > 1))
#define agrees(m) (!disk[m].founded || disk[m].list == disk[me].list)

#include "property.pml"

inline copy(to, from) { to.nonce = from.nonce; to.list = from.list; to.founded = from.founded }

inline forget() {
  copy(report(left), nothing);
  copy(report(right), nothing);
  when(late_slot / 3 == me, copy(late, nothing); late_slot = 0)
}

inline found() {
  printf("%c enters cluster %d%d%d\n", 'A' + me, nonce_in(next, 0), nonce_in(next, 1), nonce_in(next, 2));
  disk[me].list = next;
  disk[me].founded = true;
  require(one_directory, !nonce_in(entered[next], me));
  require(one_cluster, agrees(left) && agrees(right));
  entered[next] = with(entered[next], me, 1);
  when(size(entered[next]) >= 2, require(one_history, !served || served == next || failed_machines >= 2); served = next);
  forget()
}

/* Founding::advance() */
inline advance() {
  next = with((LISTED_STAY -> disk[me].list : 0), me, disk[me].nonce);
  for (i : 0 .. 2) { when(report(i).nonce && !report(i).founded, next = with(next, i, report(i).nonce)) }
  when(size(next) >= EXPECT, disk[me].list = next; when(is_ready(left) && is_ready(right), found()))
}

/* Founding::on_report() */
inline receive(m, answer) {
  printf("%c hears from %c\n", 'A' + me, 'A' + m);
  copy(report(m), answer);
  next = answer.list;
  if
  :: answer.founded && FOUNDERS_FOLLOW && (nonce_in(next, me) == disk[me].nonce || !NONCE_MUST_MATCH) -> found()
  :: else -> when(!report(left).founded && !report(right).founded, advance())
  fi
}

inline ask(m) {
  if
  :: d_step { has_news(m) -> receive(m, disk[m]) }
  :: d_step { has_news(m) && LATE && !calm && !late.nonce -> copy(late, disk[m]); late_slot = slot(m) }
  :: d_step { is_pending(m) -> receive(m, late); copy(late, nothing); late_slot = 0 }
  /* Founding::on_silence() */
  :: d_step { !calm && report(m).nonce && !report(m).founded ->
       printf("%c gets no answer from %c\n", 'A' + me, 'A' + m);
       copy(report(m), nothing) }
  fi
}

inline start_empty() {
  copy(disk[me], nothing);
  drawn[me]++;
  disk[me].nonce = drawn[me];
  forget()
}

#define may_fail (!calm && faults < FAULTS)

active [3] proctype member() {
  d_step { start_empty() }
end:
  do
  :: ask(left)
  :: ask(right)
  :: d_step { !calm && !disk[me].founded ->
       printf("%c restarts\n", 'A' + me);
       forget();
       when(!LIST_IS_DURABLE, disk[me].list = 0) }
  :: d_step { may_fail ->
       printf("%c starts with an empty disk\n", 'A' + me);
       faults++;
       when(VOLUMES, copy(volume, disk[me]); volume_of = me);
       start_empty() }
  :: d_step { may_fail && disk[me].founded ->
       printf("%c loses all but the file founding\n", 'A' + me);
       faults++;
       disk[me].founded = false;
       when(NONCE_IS_USED_ONCE, start_empty()) }
  :: d_step { may_fail && volume.nonce && volume_of == me ->
       printf("%c gets its volume back\n", 'A' + me);
       faults++;
       copy(disk[me], volume);
       forget() }
  od
}

/* In the end there is a cluster, with each founder that still has its directory. The others need a replacement. */
active proctype recovery() {
  calm = true;
  d_step { timeout ->
    next = 0;
    for (i : 0 .. 2) { when(disk[i].founded, next = disk[i].list) }
    require(recovers, next);
    for (i : 0 .. 2) { require(recovers, disk[i].founded || nonce_in(next, i) != disk[i].nonce) }
    skip }
}
