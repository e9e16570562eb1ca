using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using System.Text.Json;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging;

namespace Trireme.Bench.Macro;

/// <summary>What admission costs: pods are created, patched and applied without it, under a policy, and under two webhooks.</summary>
/// <remarks>The webhooks are served by this process on loopback, so the API server has to run on this machine.</remarks>
internal sealed class WriteMeasurements(ClusterUnderTest cluster, int count, int callers)
{
    private const string Pods = $"/api/v1/namespaces/{Measurements.Space}/pods";
    private const string Admission = "/apis/admissionregistration.k8s.io/v1";
    private const string Rules = """[{"apiGroups":[""],"apiVersions":["v1"],"operations":["CREATE","UPDATE"],"resources":["pods"]}]""";
    private const string InSpace = $$$"""{"matchLabels":{"kubernetes.io/metadata.name":"{{{Measurements.Space}}}"}}""";

    // The name of the pod that policy and webhook refuse, by which they are seen to be in force.
    private const string Refused = "refused";

    private static readonly TimeProvider s_clock = TimeProvider.System;

    public async Task RunAsync()
    {
        await Measurements.PrepareAsync(cluster);
        Measurements.Print("no work", $"{await RateAsync(_ => cluster.SendAsync(HttpMethod.Get, "/version", null)):0} requests/s for /version, which needs no store");
        await MeasureAsync("plain");
        await UnderAsync(
            "policy",
            ("validatingadmissionpolicies", $$$"""
                "spec":{"matchConstraints":{"resourceRules":{{{Rules}}},"namespaceSelector":{{{InSpace}}}},"validations":[
                  {"expression":"object.spec.containers.all(c, !c.image.endsWith(':latest'))"},
                  {"expression":"object.spec.containers.all(c, quantity(c.resources.requests.memory).isLessThan(quantity('1Gi')))"},
                  {"expression":"object.metadata.name.matches('^[a-z0-9-]+$') && object.metadata.name != '{{{Refused}}}'"}]}
                """),
            ("validatingadmissionpolicybindings", """ "spec":{"policyName":"bench","validationActions":["Deny"]} """));

        using var certificate = MakeCertificate();
        await using var webhook = await ServeAsync(certificate);
        var hooks = $$$"""
            "webhooks":[{"name":"bench.example.com","sideEffects":"None","admissionReviewVersions":["v1"],"rules":{{{Rules}}},"namespaceSelector":{{{InSpace}}},
              "clientConfig":{"url":"{{{webhook.Urls.Single()}}}/PATH","caBundle":"{{{Convert.ToBase64String(Encoding.ASCII.GetBytes(certificate.ExportCertificatePem()))}}}"}}]
            """;
        await UnderAsync(
            "webhooks",
            ("mutatingwebhookconfigurations", hooks.Replace("/PATH", "/mutate", StringComparison.Ordinal)),
            ("validatingwebhookconfigurations", hooks.Replace("/PATH", "/validate", StringComparison.Ordinal)));
        await Measurements.CleanAsync(cluster);
    }

    private async Task UnderAsync(string name, params (string Resource, string Fields)[] objects)
    {
        foreach (var (resource, fields) in objects)
        {
            await cluster.SendAsync(HttpMethod.Post, $"{Admission}/{resource}", $$$"""{"metadata":{"name":"bench"},{{{fields}}} }""");
        }

        try
        {
            await UntilAsync(refused: true);
            await MeasureAsync(name);
        }
        finally
        {
            foreach (var (resource, _) in objects)
            {
                await cluster.SendAsync(HttpMethod.Delete, $"{Admission}/{resource}/bench", null);
            }
        }

        await UntilAsync(refused: false);
    }

    private async Task UntilAsync(bool refused)
    {
        while (true)
        {
            using var pod = new StringContent(Pod(Refused), Encoding.UTF8, "application/json");
            using var response = await cluster.Http.PostAsync($"{Pods}?dryRun=All", pod);
            if (response.IsSuccessStatusCode != refused)
            {
                return;
            }

            await Task.Delay(50);
        }
    }

    private async Task MeasureAsync(string name)
    {
        var create = await RateAsync(n => cluster.SendAsync(HttpMethod.Post, Pods, Pod($"{name}-{n}")));
        var patch = await RateAsync(n => cluster.SendAsync(HttpMethod.Patch, $"{Pods}/{name}-{n}", """{"metadata":{"labels":{"patched":"yes"}}}"""));
        var apply = await RateAsync(n => cluster.SendAsync(HttpMethod.Patch, $"{Pods}/{name}-{n}?fieldManager=bench", Pod($"{name}-{n}", "applied"), "application/apply-patch+yaml"));
        Measurements.Print(name, $"create {create:0}/s, patch {patch:0}/s, apply {apply:0}/s ({count} pods, {callers} callers)");
    }

    private async Task<double> RateAsync(Func<int, Task> request)
    {
        var start = s_clock.GetTimestamp();
        await Parallel.ForAsync(0, count, new ParallelOptions { MaxDegreeOfParallelism = callers }, async (n, _) => await request(n));
        return count / s_clock.GetElapsedTime(start).TotalSeconds;
    }

    private static string Pod(string name, string label = "created") => $$$$"""
        {"apiVersion":"v1","kind":"Pod","metadata":{"name":"{{{{name}}}}","labels":{"{{{{label}}}}":"yes"}},
         "spec":{"schedulerName":"none","containers":[{"name":"c","image":"i:1","resources":{"requests":{"cpu":"100m","memory":"64Mi"}} }]}}
        """;

    private static X509Certificate2 MakeCertificate()
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = new CertificateRequest("CN=bench", key, HashAlgorithmName.SHA256);
        var names = new SubjectAlternativeNameBuilder();
        names.AddIpAddress(IPAddress.Loopback);
        request.CertificateExtensions.Add(names.Build());
        return request.CreateSelfSigned(s_clock.GetUtcNow().AddHours(-1), s_clock.GetUtcNow().AddDays(1));
    }

    private static async Task<WebApplication> ServeAsync(X509Certificate2 certificate)
    {
        var patch = Convert.ToBase64String("""[{"op":"add","path":"/metadata/labels/mutated","value":"yes"}]"""u8);
        var builder = WebApplication.CreateSlimBuilder();
        builder.Logging.ClearProviders();
        builder.WebHost.UseKestrelHttpsConfiguration().ConfigureKestrel(k => k.Listen(IPAddress.Loopback, 0, l => l.UseHttps(certificate)));
        var app = builder.Build();
        app.Run(async context =>
        {
            using var review = await JsonDocument.ParseAsync(context.Request.Body);
            var request = review.RootElement.GetProperty("request");
            var verdict = context.Request.Path == "/mutate" ? $$""" "allowed":true,"patchType":"JSONPatch","patch":"{{patch}}" """
                : request.GetProperty("name").ValueEquals(Refused) ? """ "allowed":false """ : """ "allowed":true """;
            context.Response.ContentType = "application/json";
            await context.Response.WriteAsync($$$"""{"apiVersion":"admission.k8s.io/v1","kind":"AdmissionReview","response":{"uid":"{{{request.GetProperty("uid")}}}",{{{verdict}}}}}""");
        });
        await app.StartAsync();
        return app;
    }
}
