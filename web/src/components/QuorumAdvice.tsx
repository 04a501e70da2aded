/** Tells an administrator the ways out of a lost quorum. It says nothing about this cluster. */
export function QuorumAdvice() {
  return (
    <ul>
      <li>Start the missing hosts, or repair their network. The cluster then continues by itself.</li>
      <li>
        If they are lost for good, power them off and run <code>kilonova node recover</code> as root on a
        surviving host.
      </li>
      <li>
        Meanwhile, root on a host can see the hosts with <code>kilonova node list</code>, and list, reach and
        stop its guests with <code>kilonova node guest</code>.
      </li>
    </ul>
  );
}
