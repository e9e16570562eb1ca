using Trireme.Audit.Findings;
using Trireme.Audit.Model;

namespace Trireme.Audit.Rules;

internal sealed class ApiErrorsRule() : Rule(
    "api-errors",
    "An API server that answers more than one request in a hundred with an error of its own has a fault that clients hide by asking again.")
{
    internal override IEnumerable<Finding> Check(ClusterModel cluster) =>
        from share in new[] { cluster.Inventory.ErrorShare }
        where share > 0.01
        select new Finding(
            Level.Warning, Subject.Of("the API"), $"{share * 100:0.#} % of a server's answers since its start were 5xx", "requests", UntilSomebodyActs,
            Mend.Run("See in apiserver_request_total which resource it is", "kubectl get --raw /metrics"));
}
