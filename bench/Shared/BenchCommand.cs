using System.CommandLine;
using Trireme.Primitives;

namespace Trireme.Bench;

/// <summary>Parts of the command line of every benchmark that runs in a lab.</summary>
internal static class BenchCommand
{
    public static async Task<int> ExitCodeAsync(Func<Task<bool>> run)
    {
        try
        {
            return await run() ? 0 : 1;
        }
        catch (Exception error) when (error is ExpectedException or OperationCanceledException)
        {
            Console.Error.WriteLine($"bench: {error.Message}");
            return 1;
        }
    }

    public static Option<int> Count(string name, string description, int defaultValue) =>
        new(name)
        {
            Description = description,
            DefaultValueFactory = _ => defaultValue,
            CustomParser = argument =>
            {
                if (!int.TryParse(argument.Tokens[0].Value, out var count) || count < 1)
                {
                    argument.AddError($"{name} must be a whole number, at least 1");
                }

                return count;
            },
        };
}
