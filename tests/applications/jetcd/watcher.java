// An application with jetcd, for tests/applications/ended_watches_test.py.
import io.etcd.jetcd.ByteSequence;
import io.etcd.jetcd.Client;
import io.etcd.jetcd.options.WatchOption;
import java.util.Arrays;

class Watcher {
  public static void main(String[] arguments) throws InterruptedException {
    var builder = Client.builder().endpoints("http://" + arguments[0]);
    var user = ByteSequence.from(arguments[1].getBytes());
    var client = (user.isEmpty() ? builder : builder.user(user).password(user)).build();
    var options = WatchOption.builder().withRevision(1).withRequireLeader(true).build();
    for (String key : Arrays.copyOfRange(arguments, 2, arguments.length)) {
      client.getWatchClient().watch(ByteSequence.from(key.getBytes()), options,
          response -> response.getEvents().forEach(
              event -> System.out.println("event " + key + " " + event.getKeyValue().getValue())),
          (Throwable error) -> System.out.println("error " + key + " " + error));
    }
    Thread.currentThread().join();
  }
}
