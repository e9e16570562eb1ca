using System.Text;
using Trireme.Api.Models;
using Trireme.Api.Models.Admissionregistration.V1;
using Trireme.Api.Models.Apiextensions.V1;
using Trireme.Controllers.AdmissionPolicies;

namespace Trireme.Controllers.Tests.AdmissionPolicies;

/// <summary>A policy is told where its expressions do not fit the kinds that it names.</summary>
public sealed class PolicyStatusTests
{
    private const string Widgets = """
        {"metadata":{"name":"widgets.example.com"},"spec":{"group":"example.com","scope":"Namespaced","names":{"plural":"widgets","kind":"Widget"},"versions":[{"name":"v1",
        "served":true,"storage":true,"schema":{"openAPIV3Schema":{"type":"object","properties":{"spec":{"type":"object","properties":{"size":{"type":"integer"}}}}}}}]}}
        """;

    [Theory]
    [InlineData("apps", "deployments", "object.spec.replicas > 1 && object.metadata.labels['a'] == 'b' && object.spec.template.spec.containers.all(c, c.image != '')", null)]
    [InlineData("apps", "deployments", "object.spec.replicas > '1'", "apps/v1, Kind=Deployment: ERROR: <input>:1:22: found no matching overload for '_>_' applied to '(int, string)'")]
    [InlineData("apps", "deployments", "variables.spec.replica > 1", "undefined field 'replica'")]
    [InlineData("apps", "deployments", "params.spec.size > 1", null)]
    [InlineData("apps", "deployments", "params.spec.weight > 1", "undefined field 'weight'")]
    [InlineData("apps", "*", "object.spec.replica > 1", null)]
    [InlineData("example.com", "widgets", "oldObject.spec.size > 1 && 'a' in object.metadata.labels", null)]
    [InlineData("example.com", "widgets", "object.spec.retries > 1", "example.com/v1, Kind=Widget: ERROR: <input>:1:12: undefined field 'retries'")]
    public async Task An_expression_is_checked_against_the_kinds_that_are_named(string group, string resource, string expression, string? warning)
    {
        await using var harness = new ControllerHarness();
        harness.Add(c => new PolicyStatusController(c));
        await harness.StartAsync();
        harness.Api.Seed(ModelJson.Read<CustomResourceDefinition>(Encoding.UTF8.GetBytes(Widgets)));
        harness.Api.Seed(ModelJson.Read<ValidatingAdmissionPolicy>(Encoding.UTF8.GetBytes($$"""
            {"metadata":{"name":"p"},"spec":{"paramKind":{"apiVersion":"example.com/v1","kind":"Widget"},"variables":[{"name":"spec","expression":"object.spec"}],
            "matchConstraints":{"resourceRules":[{"apiGroups":["{{group}}"],"apiVersions":["v1"],"resources":["{{resource}}"],"operations":["CREATE"]}]},
            "validations":[{"expression":"true"},{"expression":"{{expression}}"}]} }
            """)));

        await harness.UntilAsync(() => harness.Api.Peek<ValidatingAdmissionPolicy>(null, "p")?.Status?.TypeChecking is not null);

        var warnings = harness.Api.Peek<ValidatingAdmissionPolicy>(null, "p")!.Status!.TypeChecking!.ExpressionWarnings ?? [];
        Assert.Equal(warning is null ? [] : ["spec.validations[1].expression"], warnings.Select(w => w.FieldRef));
        Assert.All(warnings, w => Assert.Contains(warning!, w.Warning, StringComparison.Ordinal));
    }
}
