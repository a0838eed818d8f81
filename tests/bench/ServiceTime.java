import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.Collectors;
import org.apache.kafka.common.Endpoint;
import org.apache.kafka.common.acl.AclBinding;
import org.apache.kafka.common.acl.AclBindingFilter;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.resource.ResourceType;
import org.apache.kafka.server.authorizer.AclCreateResult;
import org.apache.kafka.server.authorizer.AclDeleteResult;
import org.apache.kafka.server.authorizer.Action;
import org.apache.kafka.server.authorizer.AuthorizableRequestContext;
import org.apache.kafka.server.authorizer.AuthorizationResult;
import org.apache.kafka.server.authorizer.Authorizer;
import org.apache.kafka.server.authorizer.AuthorizerServerInfo;

/**
 * Makes one broker answer as late as a replicated cluster does. It allows everything, but sleeps
 * once for each request on a TLS listener that would wait for replicas, however many partitions it
 * has. An authorizer is the one plugin that sees every request, behind TLS too.
 */
public final class ServiceTime implements Authorizer {
  private long nanoseconds;

  @Override
  public void configure(Map<String, ?> settings) {
    nanoseconds = 1_000 * Long.parseLong(settings.get("bench.service.time.us").toString());
  }

  @Override
  public List<AuthorizationResult> authorize(AuthorizableRequestContext request, List<Action> actions) {
    if (request.listenerName().startsWith("TLS") && waitsForReplicas(request, actions)) {
      LockSupport.parkNanos(nanoseconds);
    }
    return Collections.nCopies(actions.size(), AuthorizationResult.ALLOWED);
  }

  /** A request is authorized in several calls; this is true for one of them. */
  private static boolean waitsForReplicas(AuthorizableRequestContext request, List<Action> actions) {
    ResourceType about = actions.isEmpty() ? null : actions.get(0).resourcePattern().resourceType();
    int type = request.requestType();
    if (type == ApiKeys.PRODUCE.id) {
      return about == ResourceType.TOPIC;
    }
    return (type == ApiKeys.ADD_PARTITIONS_TO_TXN.id || type == ApiKeys.END_TXN.id)
        && about == ResourceType.TRANSACTIONAL_ID;
  }

  @Override
  public Map<Endpoint, ? extends CompletionStage<Void>> start(AuthorizerServerInfo server) {
    return server.endpoints().stream()
        .collect(Collectors.toMap(each -> each, each -> CompletableFuture.<Void>completedFuture(null)));
  }

  @Override
  public List<? extends CompletionStage<AclCreateResult>> createAcls(
      AuthorizableRequestContext request, List<AclBinding> bindings) {
    throw new UnsupportedOperationException();
  }

  @Override
  public List<? extends CompletionStage<AclDeleteResult>> deleteAcls(
      AuthorizableRequestContext request, List<AclBindingFilter> filters) {
    throw new UnsupportedOperationException();
  }

  @Override
  public Iterable<AclBinding> acls(AclBindingFilter filter) {
    return List.of();
  }

  @Override
  public void close() {}
}
