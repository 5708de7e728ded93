import com.github.dockerjava.api.command.InspectContainerResponse;
import org.testcontainers.containers.GenericContainer;
import org.testcontainers.containers.wait.strategy.Wait;
import org.testcontainers.images.builder.Transferable;

/** A Whippet broker on a random port, in place of Testcontainers' KafkaContainer. */
class WhippetContainer extends GenericContainer<WhippetContainer> {
    WhippetContainer() {
        super("whippet:latest");
        withCommand("up", "--advertise-file", "/tmp/advertised");
        withExposedPorts(9092);
        waitingFor(Wait.forLogMessage(".*Whippet is running.*", 1));
    }

    String getBootstrapServers() {
        return getHost() + ":" + getMappedPort(9092);
    }

    // The port is known only now. The broker waits for this file.
    @Override
    protected void containerIsStarting(InspectContainerResponse info) {
        copyFileToContainer(Transferable.of(getBootstrapServers()), "/tmp/advertised");
    }
}
