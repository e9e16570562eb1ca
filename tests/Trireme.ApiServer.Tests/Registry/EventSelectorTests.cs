namespace Trireme.ApiServer.Tests.Registry;

public class EventSelectorTests
{
    [Theory]
    [InlineData("/api/v1", "source")]
    [InlineData("/apis/events.k8s.io/v1", "reportingController")]
    public async Task An_event_is_found_in_both_APIs_by_who_reported_it(string version, string field)
    {
        await using var api = await new RegistryHarness().WithNamespaceAsync();
        (await api.PostAsync("/apis/events.k8s.io/v1/namespaces/default/events", """
            {"metadata":{"name":"e"},"eventTime":"2026-01-01T00:00:00.000000Z","type":"Normal","action":"Row","reason":"Ordered","reportingController":"oar","reportingInstance":"1"}
            """)).Demand(201);

        Assert.Equal(1, (await api.GetAsync($"{version}/events?fieldSelector={field}=oar")).Demand()["items"].GetArrayLength());
        Assert.Equal(0, (await api.GetAsync($"{version}/events?fieldSelector={field}=sail")).Demand()["items"].GetArrayLength());
    }
}
