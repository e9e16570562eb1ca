namespace Trireme.EndToEnd;

/// <summary>Keeps the shared lab's supervisors from restarting a component that a test has stopped.</summary>
internal sealed class AutomationPause : IAsyncDisposable
{
    public static async Task<AutomationPause> BeginAsync()
    {
        await SetAsync("pause", "--reason", "a test stops a component");
        return new();
    }

    public async ValueTask DisposeAsync() => await SetAsync("resume");

    private static Task SetAsync(params string[] arguments) =>
        LabFixture.EventuallyAsync($"automation {arguments[0]} succeeds", LabFaults.Deadline, async () =>
        {
            var result = await Shell.TryAsync(
                Repository.Program,
                ["automation", .. arguments, "--name", LabFixture.Name]
            );
            return (result.ExitCode == 0, result.Errors);
        });
}
